/** Evaluates an expression in a copy of the actor, or finds the turn that makes it true. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type {
  EvaluateActorResponse,
  ReplayActorResponse,
  ReplayEnd,
  ScriptValue,
} from "../../../src/gen/caxton/v1/history.ts";
import { actorPath, call, stream } from "../../api/client.ts";
import { type Json, parseJson } from "../../api/json.ts";
import { useLoad, useWork } from "../../api/load.ts";
import { Command } from "../../ui/command.tsx";
import { Text, textOf } from "../../ui/content.tsx";
import { commandText, headline, wholeNumber } from "../../ui/format.ts";
import { hrefWith, replaceView, route } from "../../ui/route.ts";
import { Failure, Loaded } from "../../ui/states.tsx";

interface ExpressionProps {
  readonly address: string;
  readonly turn: number | undefined;
  readonly newest: number;
  readonly select: (turn: number) => void;
}

export function Expression({ address, turn, newest, select }: ExpressionProps): VNode {
  const evaluated = route.value.query["eval"];
  const [text, setText] = useState(evaluated ?? "");
  const [search, setSearch] = useState<{ until: string; says: string }>();
  const [rounds, setRounds] = useState(0);
  const work = useWork();
  const evaluate = (event: Event): void => {
    event.preventDefault();
    setSearch(undefined);
    setRounds(rounds + 1);
    replaceView(hrefWith({ eval: text }));
  };
  const find = async (signal: AbortSignal): Promise<void> => {
    const say = (says: string): void => setSearch({ until: text, says });
    say("Replaying…");
    replaceView(hrefWith({ eval: text }));
    for await (const { progress, end } of await stream<ReplayActorResponse>(
      `${actorPath(address)}:replay`,
      { body: { until: text }, signal },
    )) {
      if (progress)
        say(`Replaying turn ${wholeNumber(progress.done)} of ${wholeNumber(progress.total)}…`);
      if (end) say(verdictOf(end));
      if (end?.found) select(end.found.turn);
    }
  };
  const command = search
    ? commandText("actor replay", [address], { until: search.until })
    : commandText("actor eval", [address, text || "EXPRESSION"], { at: turn });
  return (
    <form class="stack divided" onSubmit={evaluate}>
      <label>
        Expression
        <input
          type="text"
          class="mono"
          required
          spellcheck={false}
          placeholder="items.length > 2"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </label>
      <div class="row">
        <button class="primary">Evaluate</button>
        <button
          type="button"
          disabled={text.trim() === ""}
          onClick={work.isRunning ? work.stop : () => work.run(find)}
        >
          {work.isRunning ? "Stop" : "Find the turn that makes it true"}
        </button>
      </div>
      <div role="log" aria-label="Result" class="stack">
        {search && !work.error && <p>{search.says}</p>}
        {!search && evaluated && (
          <Value
            key={rounds}
            address={address}
            expression={evaluated}
            turn={turn}
            newest={newest}
          />
        )}
      </div>
      <Failure error={work.error} />
      <Command text={command} />
    </form>
  );
}

function Value({
  address,
  expression,
  turn,
  newest,
}: Omit<ExpressionProps, "select"> & { readonly expression: string }): VNode {
  const body = { expression, at: { turn } };
  const result = useLoad([body, turn ?? newest], (signal) =>
    call<EvaluateActorResponse>(`${actorPath(address)}:eval`, { body, signal }),
  );
  return (
    <Loaded load={result} what="Evaluating">
      {({ value }) => <Text text={valueText(value!)} />}
    </Loaded>
  );
}

function valueText({ json, code, reason, cut }: Json<ScriptValue>): string {
  if (json === undefined) return code === undefined ? "undefined" : `${code}: ${reason ?? ""}`;
  return (
    textOf({ content: parseJson(json), contentType: "application/json" }) +
    (cut ? "\n(shortened)" : "")
  );
}

function verdictOf({
  found,
  trueAtStart,
  startTurn,
  lastTurn,
  failed,
  firstFailure,
}: Json<ReplayEnd>): string {
  if (found) return `It becomes true with turn ${wholeNumber(found.turn)}.`;
  if (trueAtStart)
    return `It is true already after turn ${wholeNumber(startTurn)}, where the history begins.`;
  const failures =
    failed > 0 ? ` It has failed ${failed} times: ${headline(firstFailure?.reason)}` : "";
  return `It is not true after any turn from ${wholeNumber(startTurn + 1)} to ${wholeNumber(lastTurn)}.${failures}`;
}
