/** The steps of an actor's life, newest first, one page at a time. */
import type { ComponentChildren, VNode } from "preact";
import type {
  HistoryStep,
  StreamActorHistoryResponse,
} from "../../../src/gen/caxton/v1/history.ts";
import { actorPath, collect } from "../../api/client.ts";
import type { Json } from "../../api/json.ts";
import { type Load, useLoad } from "../../api/load.ts";
import { Command } from "../../ui/command.tsx";
import { textOf } from "../../ui/content.tsx";
import { commandText, headline, shortVersion } from "../../ui/format.ts";
import { Badge, Card, Time, Toggle } from "../../ui/parts.tsx";
import { hrefWith, numberIn, replaceView, route } from "../../ui/route.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { StepDetails } from "./step-details.tsx";

export const PAGE_TURNS = 20;
const STEPS_MAX = 1280;
const SUMMARY_LENGTH_MAX = 200;

interface Steps {
  readonly steps: readonly Json<HistoryStep>[];
  readonly hasOlder: boolean;
  readonly reachMs: number;
}

/** Without `until` in the URL, the page is the one that has the selected turn. */
function pageOf(newest: number): { until: number | undefined; limit: number; failed: boolean } {
  const { query } = route.value;
  const [turn = newest, failed] = [numberIn(query["turn"]), query["failed"] !== undefined];
  const isRecent = failed || turn > newest - PAGE_TURNS / 2;
  const until = numberIn(query["until"]) ?? (isRecent ? newest : 10 * Math.floor(turn / 10 + 1));
  const limit = Math.min(STEPS_MAX, numberIn(query["limit"]) ?? PAGE_TURNS);
  return { until: until < newest ? until : undefined, limit, failed };
}

export function useSteps(address: string, newest: number, attempts: number): Load<Steps> {
  const { until, limit, failed } = pageOf(newest);
  return useLoad([until ?? [newest, attempts], limit, failed], async (signal) => {
    const body = { until: { turn: until }, limit, failed };
    const events = await collect<StreamActorHistoryResponse>(`${actorPath(address)}:history`, {
      body,
      signal,
    });
    const { limited, reach } = events.at(-1)!.end!;
    return {
      steps: events.flatMap(({ step }) => step ?? []).toReversed(),
      hasOlder: limited,
      reachMs: reach?.timeMs ?? 0,
    };
  });
}

interface TurnsProps {
  readonly address: string;
  readonly steps: Load<Steps>;
  readonly newest: number;
  readonly tools: ComponentChildren;
}

export function Turns({ address, steps, newest, tools }: TurnsProps): VNode {
  const { until, limit, failed } = pageOf(newest);
  const selected = numberIn(route.value.query["turn"]) ?? newest;
  const olderThan = (last: Json<HistoryStep>): string => {
    const next = isTurn(last) ? last.turn : last.turn + 1;
    // Failed attempts have no numbers, so a page of them can only grow.
    return hrefWith(next < (until ?? newest) ? { until: next } : { limit: 2 * limit });
  };
  return (
    <Card
      title="Turns"
      tools={
        <>
          {tools}
          <Toggle label="Only failures" name="failed" />
        </>
      }
    >
      <Loaded load={steps} what="Reading the history">
        {({ steps: shown, hasOlder, reachMs }) => (
          <>
            {shown.length === 0 && (
              <Empty>
                {failed
                  ? "Nothing has failed in the history that is kept."
                  : "The history that is kept has no turns. Send the actor a message."}
              </Empty>
            )}
            <ol class="steps">
              {shown.map((step) => (
                <Step
                  key={`${step.kind} ${step.turn} ${step.atMs} ${step.attempts}`}
                  step={step}
                  isSelected={isTurn(step) && step.turn === selected}
                  until={until ?? newest}
                />
              ))}
            </ol>
            <div class="row end">
              {!hasOlder && reachMs > 0 && (shown.at(-1)?.turn ?? newest) > 1 && (
                <span class="quiet">
                  History begins at <Time ms={reachMs} isExact />. <code>spec.history.keepMs</code>{" "}
                  keeps more.
                </span>
              )}
              {until !== undefined && (
                <a class="button" href={hrefWith({ until: undefined, turn: undefined })}>
                  Newest
                </a>
              )}
              {until !== undefined && !failed && (
                <a class="button" href={hrefWith({ until: until + PAGE_TURNS - 1 })}>
                  Newer
                </a>
              )}
              {hasOlder && (
                <a class="button" href={olderThan(shown.at(-1)!)}>
                  Older
                </a>
              )}
            </div>
          </>
        )}
      </Loaded>
      <Command text={commandText("actor history", [address], { to: until, failed })} />
    </Card>
  );
}

function isTurn({ kind, control }: Json<HistoryStep>): boolean {
  return kind === "turn" || control === "revert" || control === "fork";
}

function Step({
  step,
  isSelected,
  until,
}: {
  readonly step: Json<HistoryStep>;
  readonly isSelected: boolean;
  readonly until: number;
}): VNode {
  const { kind, turn, control, atMs, open, code } = step;
  const select = (event: Event): void => {
    if (!isTurn(step) || isSelected) return;
    event.preventDefault();
    replaceView(hrefWith({ turn, until }));
  };
  return (
    <li aria-current={isSelected}>
      <details open={isSelected}>
        <summary onClick={select}>
          {isTurn(step) ? <b>{turn}</b> : <Badge text={control ?? kind} />}
          <span class="label">{summaryOf(step).slice(0, SUMMARY_LENGTH_MAX)}</span>
          {isTurn(step) && code && <Badge text="failed" />}
          {open && <Badge text="waits" />}
          <span class="quiet">
            <Time ms={atMs} isExact />
          </span>
        </summary>
        <StepDetails step={step} />
      </details>
    </li>
  );
}

const NOTICES: Readonly<Record<string, string>> = {
  "import-timers": "the code sets its timers again",
  "end-handlers": "the node ends the open handlers",
  cancel: "the code learns that its message is cancelled",
};

function summaryOf(step: Json<HistoryStep>): string {
  const { input, response, timer, notice, control, reason, version } = step;
  if (reason !== undefined)
    return `${control && isTurn(step) ? `${control}: ` : ""}${headline(reason)}`;
  if (response !== undefined)
    return `${response.part ? "next part" : response.status} for ${response.method ?? ""} ${response.url ?? ""}`;
  if (timer !== undefined) return `timer ${timer}`;
  if (notice !== undefined) return NOTICES[notice] ?? notice;
  if (input === undefined) return control ?? `version ${shortVersion(version)}`;
  const text = textOf(input, 0) || (input.performative ?? "");
  return input.inReplyTo === undefined ? text : `reply from ${input.sender ?? ""}: ${text}`;
}
