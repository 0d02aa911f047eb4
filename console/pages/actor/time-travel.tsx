/** A slider through the turns of an actor, with its variables after the selected turn. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { GetPastActorResponse } from "../../../src/gen/caxton/v1/history.ts";
import { actorPath, call } from "../../api/client.ts";
import { type Json, parseJson } from "../../api/json.ts";
import { useLoad } from "../../api/load.ts";
import { Command } from "../../ui/command.tsx";
import { textOf } from "../../ui/content.tsx";
import { commandText, headline, wholeNumber } from "../../ui/format.ts";
import { Card, Time } from "../../ui/parts.tsx";
import { hrefWith, numberIn, replaceView, route } from "../../ui/route.ts";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Expression } from "./expression.tsx";
import { Members } from "./value-tree.tsx";

/** Each position costs the server a replay, so the slider has to rest first. */
const REST_MS = 120;

type Moment = Json<GetPastActorResponse>;

export function TimeTravel({
  address,
  newest,
}: {
  readonly address: string;
  readonly newest: number;
}): VNode {
  const { message: messageId, turn: given } = route.value.query;
  const turn = numberIn(given);
  const inspect = (body: object, signal: AbortSignal): Promise<Moment> =>
    call<GetPastActorResponse>(`${actorPath(address)}:inspect`, { body, signal });
  const moments = useLoad([turn ?? messageId ?? newest], async (signal) => {
    // The newest turn may be older than the history, but the present is always known.
    const at = turn === undefined ? { messageId } : turn === newest ? {} : { turn };
    const found = await inspect({ at, withPrevious: true }, signal);
    if (messageId !== undefined)
      replaceView(hrefWith({ message: undefined, turn: found.moment!.turn }));
    return { ...found, isNow: messageId === undefined && !("turn" in at) };
  });
  // Most actors have all their turns, so the slider learns its start only when a turn is missing.
  const [oldest, setOldest] = useState(1);
  useEffect(() => {
    if (moments.error?.code !== "HISTORY_UNAVAILABLE") return undefined;
    const leaving = new AbortController();
    inspect({ at: { earliest: true } }, leaving.signal).then(
      ({ moment }) => setOldest(moment!.turn),
      () => undefined,
    );
    return () => leaving.abort();
  }, [moments.error?.code]);
  const select = (to: number): void =>
    replaceView(hrefWith({ turn: to, until: undefined, limit: undefined }));
  return (
    <Card
      title="Variables"
      tools={
        turn !== undefined && (
          <a class="button" href={hrefWith({ turn: undefined, until: undefined })}>
            Back to now
          </a>
        )
      }
    >
      <Slider min={Math.min(oldest, newest)} max={newest} value={turn ?? newest} select={select} />
      <Loaded load={moments} what="Rebuilding the actor">
        {(after) => <Changes after={after} />}
      </Loaded>
      <Command
        text={commandText("actor inspect", [address], { variables: turn === undefined, at: turn })}
      />
      <Expression address={address} turn={turn} newest={newest} select={select} />
    </Card>
  );
}

interface SliderProps {
  readonly min: number;
  readonly max: number;
  readonly value: number;
  readonly select: (turn: number) => void;
}

function Slider({ min, max, value, select }: SliderProps): VNode {
  const [moved, setMoved] = useState<number>();
  useEffect(() => {
    if (moved === undefined) return undefined;
    const timer = setTimeout(() => {
      select(moved);
      setMoved(undefined);
    }, REST_MS);
    return () => clearTimeout(timer);
  }, [moved]);
  const shown = moved ?? value;
  return (
    <div class="slider">
      <button
        type="button"
        aria-label="Previous turn"
        disabled={shown <= min}
        onClick={() => setMoved(shown - 1)}
      >
        ‹
      </button>
      <input
        type="range"
        aria-label="Turn"
        min={min}
        max={max}
        value={shown}
        onInput={(event) => setMoved(event.currentTarget.valueAsNumber)}
      />
      <button
        type="button"
        aria-label="Next turn"
        disabled={shown >= max}
        onClick={() => setMoved(shown + 1)}
      >
        ›
      </button>
      <span class="number">
        {wholeNumber(shown)} of {wholeNumber(max)}
      </span>
    </div>
  );
}

function Changes({ after }: { readonly after: Moment & { readonly isNow: boolean } }): VNode {
  const { previous: before, isNow } = after;
  const { turn, atMs } = after.moment!;
  const [now, then] = [valuesOf(after), valuesOf(before ?? after)];
  const unmarked = turn > 1 && "The turn before is not kept, so no changes are marked.";
  const hasState = now.state.size + then.state.size > 0;
  return (
    <>
      <p class="quiet">
        {isNow ? (
          `Now, after turn ${wholeNumber(turn)}`
        ) : (
          <>
            After turn {wholeNumber(turn)}, at <Time ms={atMs} isExact />
          </>
        )}
        . {before ? "Its changes are marked." : unmarked}
      </p>
      {now.variables.size + then.variables.size === 0 && (
        <Empty>No variables. Only agents in TypeScript and Python show theirs.</Empty>
      )}
      <Members before={then.variables} after={now.variables} />
      {after.variables.some(({ value }) => value?.cut) && (
        <p class="quiet">Long values are shortened. An expression can show any part.</p>
      )}
      {hasState && <h3>Key-value state</h3>}
      <Members before={then.state} after={now.state} />
    </>
  );
}

function valuesOf({
  variables,
  state,
}: Moment): Record<"variables" | "state", Map<string, unknown>> {
  return {
    variables: new Map(
      variables.map(({ name, value }) => [
        name,
        value?.json === undefined
          ? `(${headline(value?.reason) || "undefined"})`
          : parseJson(value.json),
      ]),
    ),
    state: new Map(
      state.map(({ key, value, valueBase64 }) => [
        key,
        textOf({ content: value, contentBase64: valueBase64 }),
      ]),
    ),
  };
}
