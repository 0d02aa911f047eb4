/** A trace as a timeline across actors and HTTP calls. */
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import type { TraceMessageResponse } from "../../src/gen/caxton/v1/message.ts";
import { call } from "../api/client.ts";
import type { Json } from "../api/json.ts";
import { changes, useLoad } from "../api/load.ts";
import { Command } from "../ui/command.tsx";
import { Text, textOf } from "../ui/content.tsx";
import { commandText, durationText, many } from "../ui/format.ts";
import { Badge, Card, Facts, PageHead, Party, Time } from "../ui/parts.tsx";
import { actorHref } from "../ui/route.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { type Span, spansOf } from "./trace-spans.ts";

const DEPTH_MAX = 10;

export function TracePage({ id }: { readonly id: string }): VNode {
  const trace = useLoad([id], (signal) =>
    call<TraceMessageResponse>("messages:trace", { query: { anyId: id }, signal }),
  );
  return (
    <>
      <PageHead title={id} above="Trace">
        <button type="button" onClick={() => changes.value++}>
          Search again
        </button>
      </PageHead>
      <Loaded load={trace} what="Searching the log, for up to 10 seconds">
        {(found) => <Timeline trace={found} />}
      </Loaded>
      <Command text={commandText("message trace", [], { any: id })} />
    </>
  );
}

function Timeline({ trace }: { readonly trace: Json<TraceMessageResponse> }): VNode {
  const spans = useMemo(() => spansOf(trace.events), [trace]);
  const fromMs = Math.min(...spans.map(({ arrival }) => arrival.atMs));
  const totalMs = Math.max(1, ...spans.map(({ endMs }) => endMs - fromMs));
  const stopped = !trace.complete && (
    <p class="notice">
      The search has stopped after 10 seconds or 1,000 events, so messages may be missing. The
      command below takes a longer --timeout.
    </p>
  );
  if (spans.length === 0) {
    return (
      <Empty>
        {stopped}
        <p>
          No actor, message, conversation or trace that you may read has this id. An address has the
          form namespace/agent/key.
        </p>
        {trace.reachMs > 0 && (
          <p>
            The log begins at <Time ms={trace.reachMs} isExact />. Raise{" "}
            <code>retention.logMs</code> to keep more.
          </p>
        )}
      </Empty>
    );
  }
  const calls = spans.filter(({ request }) => request !== undefined).length;
  return (
    <>
      <Facts
        facts={{
          Began: <Time ms={fromMs} isExact />,
          Took: durationText(totalMs),
          Messages: spans.length - calls,
          "HTTP calls": calls,
        }}
      />
      {stopped}
      {trace.replayFailure && (
        <p class="notice">
          HTTP calls are missing, because the turns could not run again: {trace.replayFailure}.
        </p>
      )}
      <Card title="Timeline">
        <ol class="spans">
          {spans.map((span) => (
            <SpanRow span={span} fromMs={fromMs} totalMs={totalMs} />
          ))}
        </ol>
      </Card>
    </>
  );
}

function SpanRow({
  span,
  fromMs,
  totalMs,
}: {
  readonly span: Span;
  readonly fromMs: number;
  readonly totalMs: number;
}): VNode {
  const { arrival, events, request, endMs, depth, response } = span;
  const failure = events.findLast(({ code }) => code !== undefined);
  const hasFailed = failure !== undefined || response?.message?.performative === "failure";
  const percent = (ms: number): string => `${(100 * ms) / totalMs}%`;
  const bar = {
    left: `min(${percent(arrival.atMs - fromMs)}, 100% - 4px)`,
    width: percent(endMs - arrival.atMs),
  };
  return (
    <li>
      <details>
        <summary>
          <span class="label" style={{ paddingLeft: `${Math.min(depth, DEPTH_MAX)}rem` }}>
            <span class="quiet">{request?.method ?? arrival.message?.performative}</span>{" "}
            <span class="name">{request?.url ?? arrival.receiver}</span>{" "}
            {failure && <Badge text={failure.kind} />}
          </span>
          <span class="track">
            <span class={hasFailed ? "bar bad" : request ? "bar http" : "bar"} style={bar} />
          </span>
          <span class="number quiet">{durationText(endMs - arrival.atMs)}</span>
        </summary>
        <div class="stack">
          {request ? <HttpDetails span={span} /> : <MessageDetails span={span} />}
        </div>
      </details>
    </li>
  );
}

function HttpDetails({ span: { arrival, request, response } }: { readonly span: Span }): VNode {
  return (
    <>
      <p>
        Called by <Party address={arrival.receiver} /> at <Time ms={arrival.atMs} isExact />
      </p>
      <Text text={textOf(request!)} />
      {response ? (
        <Text text={textOf(response.message!)} />
      ) : (
        <p class="quiet">The log has no response yet.</p>
      )}
    </>
  );
}

function MessageDetails({ span: { arrival, events } }: { readonly span: Span }): VNode {
  const { message, receiver, messageId, atMs, contentBytes } = arrival;
  const isHandled = messageId !== undefined && events.some(({ kind }) => kind === "handled");
  return (
    <>
      <p>
        From <Party address={message?.sender} /> to <Party address={receiver} /> at{" "}
        <Time ms={atMs} isExact />, {many(contentBytes, "byte")} <code>{messageId}</code>{" "}
        {isHandled && <a href={actorHref(receiver, { message: messageId })}>Show its turn</a>}
      </p>
      <Text text={message && textOf(message)} />
      {events.map(({ kind, code, reason, effects }) => (
        <>
          <p>
            <Badge text={kind} /> {code}{" "}
            {effects.map((effect) => `${effect.kind.replace("-", " ")} ${effect.name}`).join(", ")}
          </p>
          <Text text={reason} />
        </>
      ))}
    </>
  );
}
