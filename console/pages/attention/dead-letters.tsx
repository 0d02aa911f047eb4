/** Dead letters, grouped by their agent and their error. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type {
  DeadLetter,
  ListDeadLettersResponse,
} from "../../../src/gen/caxton/v1/dead_letter.ts";
import { call } from "../../api/client.ts";
import { ApiError, asApiError } from "../../api/http.ts";
import type { Json } from "../../api/json.ts";
import { activity } from "../../api/live.ts";
import { changes, useLoad } from "../../api/load.ts";
import { fullName, sum } from "../../api/rates.ts";
import { Action } from "../../ui/action.tsx";
import { Text, textOf } from "../../ui/content.tsx";
import { commandText, headline, many, wholeNumber } from "../../ui/format.ts";
import { Badge, Card, Party, Time, TraceLink } from "../../ui/parts.tsx";
import { agentHref, agentOf } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";

const READ_STEP = 2000;
const SHOWN_STEP = 20;
const LANES = 4;

type Letter = Json<DeadLetter>;

const agentOfLetter = ({ message }: Letter): string => agentOf(message!.receiver);

/** Errors that differ only in numbers, ids and quoted texts are the same. */
function groupOf(letter: Letter): string {
  const error = headline(letter.reason).replace(/"[^"]*"|(?<!\w)'[^']*'|[\w-]*\d[\w-]*/g, "…");
  return `${agentOfLetter(letter)} ${letter.code ?? ""} ${error}`;
}

/** A letter may be replaced without a change of the count, but then a message has failed. */
const failuresOf = (agents: ReadonlySet<string>): number =>
  sum(activity.value.data?.agents ?? [], (each) =>
    agents.has(fullName(each)) ? each.messagesFailed : 0,
  );

/** The list changes only at the user's request, so that a retry takes the letters that the user has seen. */
export function DeadLetters({ count }: { readonly count: number | undefined }): VNode {
  const [max, setMax] = useState(READ_STEP);
  const [groupsMax, setGroupsMax] = useState(SHOWN_STEP);
  const read = useLoad([max], async (signal) => {
    const letters: Letter[] = [];
    let pageToken: string | undefined;
    do {
      const page = await call<ListDeadLettersResponse>("dead-letters", {
        query: { pageSize: 1000, pageToken },
        signal,
      });
      for (const letter of page.deadLetters) letters.push(letter);
      pageToken = page.nextPageToken;
    } while (pageToken !== undefined && letters.length < max);
    const groups = [
      ...Map.groupBy(
        letters.sort((a, b) => a.atMs - b.atMs),
        groupOf,
      ),
    ];
    const agents = new Set(letters.map(agentOfLetter));
    return {
      agents,
      failures: failuresOf(agents),
      groups: groups.sort(([, a], [, b]) => b.length - a.length),
      size: letters.length,
      hasMore: pageToken !== undefined,
    };
  });
  const { size = count ?? 0, hasMore = false, agents, failures } = read.data ?? {};
  const mayDiffer = size !== count || (agents !== undefined && failuresOf(agents) !== failures);
  const more = mayDiffer && (
    <button type="button" onClick={() => (hasMore ? setMax(4 * max) : changes.value++)}>
      {hasMore
        ? `${wholeNumber(size)} are shown: load more`
        : count === undefined
          ? "Load again"
          : "The list may have changed: load it again"}
    </button>
  );
  return (
    <Card title={`Dead letters (${wholeNumber(count ?? size)})`} tools={more}>
      <Loaded load={read}>
        {({ groups }) => (
          <ul class="items">
            {groups.length === 0 && <li class="quiet">There are none.</li>}
            {groups.slice(0, groupsMax).map(([key, letters]) => (
              <Group key={key} letters={letters} />
            ))}
            {groups.length > groupsMax && (
              <li>
                <button type="button" onClick={() => setGroupsMax(4 * groupsMax)}>
                  Show more of {many(groups.length - groupsMax, "other error")}
                </button>
              </li>
            )}
          </ul>
        )}
      </Loaded>
    </Card>
  );
}

const COLUMNS: readonly Column<Letter>[] = [
  ["Time", ({ atMs }) => <Time ms={atMs} isExact />],
  ["Receiver", ({ message }) => <Party address={message!.receiver} />],
  ["Message", ({ message }) => <TraceLink id={message!.id} />],
  ["Content", ({ message }) => <Text text={textOf(message!, 0)} />],
  ["Actions", (letter) => <Dispose letters={[letter]} verb="retry" label="Retry" />, "buttons"],
];

function Group({ letters }: { readonly letters: readonly Letter[] }): VNode {
  const [max, setMax] = useState(0);
  const newest = letters.at(-1)!;
  return (
    <li class="stack">
      <div class="head">
        <div class="stack tight">
          <b class="lines">{headline(newest.reason)}</b>
          <p class="quiet">
            <Badge text={newest.code ?? ""} /> {many(letters.length, "message")} to{" "}
            <a href={agentHref(agentOfLetter(newest))}>{agentOfLetter(newest)}</a>, the last{" "}
            <Time ms={newest.atMs} />
          </p>
        </div>
        <div class="row">
          <Dispose letters={letters} verb="retry" label={`Retry ${wholeNumber(letters.length)}`} />
          <Dispose letters={letters} verb="drop" label="Drop" />
        </div>
      </div>
      <details onToggle={(event) => setMax(event.currentTarget.open ? SHOWN_STEP : 0)}>
        <summary>Messages and the newest error</summary>
        {max > 0 && (
          <div class="stack">
            <Text text={newest.reason} />
            <Table
              label="Messages"
              rows={letters.slice(-max).toReversed()}
              keyOf={({ id }) => id}
              columns={COLUMNS}
            />
            {letters.length > max && (
              <button type="button" onClick={() => setMax(4 * max)}>
                Show more
              </button>
            )}
          </div>
        )}
      </details>
    </li>
  );
}

function Dispose({
  letters,
  verb,
  label,
}: {
  readonly letters: readonly Letter[];
  readonly verb: "retry" | "drop";
  readonly label: string;
}): VNode {
  const [first] = letters as [Letter];
  const command =
    letters.length === 1
      ? commandText(`dead-letter ${verb}`, [first.id])
      : `for id in ${letters.map(({ id }) => id).join(" ")}; do caxton dead-letter ${verb} "$id"${verb === "drop" ? " --yes" : ""}; done`;
  return (
    <Action
      label={label}
      title={`${verb === "retry" ? "Retry" : "Drop"} ${many(letters.length, "dead letter")}`}
      isDangerous={verb === "drop"}
      permission="agents.operate"
      resource={first.message!.receiver}
      command={command}
      run={(signal, progress) => dispose(letters, verb, signal, progress)}
    >
      <p>
        {verb === "retry"
          ? "Each message goes to the end of its actor's mailbox, the oldest first. One that fails again comes back here. An actor with timers or an open handler may still run the code from before your fix: its page says so."
          : "The messages are deleted. This can't be undone."}
      </p>
    </Action>
  );
}

/** Keeps the order for each receiver, and goes on after a failure. */
async function dispose(
  letters: readonly Letter[],
  verb: string,
  signal: AbortSignal,
  progress: (done: number, total: number) => void,
): Promise<string> {
  const queues = Map.groupBy(letters, ({ message }) => message!.receiver).values();
  const failures: ApiError[] = [];
  let [done, gone] = [0, 0];
  const one = async ({ id }: Letter): Promise<void> => {
    signal.throwIfAborted();
    const calling =
      verb === "retry"
        ? call(`dead-letters/${id}:retry`, { body: {} })
        : call(`dead-letters/${id}`, { method: "DELETE" });
    const failure = await calling.then(() => undefined, asApiError);
    if (failure?.code === "DEAD_LETTER_NOT_FOUND") gone++;
    else if (failure !== undefined) failures.push(failure);
    progress(++done, letters.length);
  };
  const lane = async (): Promise<void> => {
    for (const queue of queues) for (const letter of queue) await one(letter);
  };
  await Promise.all(Array.from({ length: LANES }, lane));
  const [failure] = failures;
  if (failure !== undefined)
    throw new ApiError({
      code: failure.code,
      hint: failure.hint,
      detail: `${failures.length} of ${letters.length} are left. ${failure.message}`,
    });
  return `${verb === "retry" ? "Retried" : "Dropped"} ${many(done - gone, "dead letter")}.${gone > 0 ? ` ${gone} were gone already.` : ""}`;
}
