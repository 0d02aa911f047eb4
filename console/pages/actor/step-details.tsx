/** The input, the effects and the log lines of one step. */
import type { ComponentChildren, VNode } from "preact";
import type { HistoryEffect, HistoryStep } from "../../../src/gen/caxton/v1/history.ts";
import type { Json } from "../../api/json.ts";
import { Text, textOf } from "../../ui/content.tsx";
import { durationText, shortNumber, shortVersion } from "../../ui/format.ts";
import { Party, TraceLink } from "../../ui/parts.tsx";

export function StepDetails({ step }: { readonly step: Json<HistoryStep> }): VNode {
  const { input, response, effects, logs, code, reason, replayFailure, version, fuel, attempts } =
    step;
  return (
    <dl class="entries">
      {response && (
        <Entry label="response" text={textOf(response)}>
          {response.status} for {response.method} {response.url}
        </Entry>
      )}
      {input && !response && (
        <Entry label="input" text={textOf(input)}>
          {input.performative} from <Party address={input.sender} /> <TraceLink id={input.id} />
        </Entry>
      )}
      {logs.map(({ level, text }) => (
        <Entry label="log">
          {level}: <span class="lines">{text}</span>
        </Entry>
      ))}
      {effects.map((effect) => (
        <Effect effect={effect} />
      ))}
      {(code ?? reason) && (
        <Entry label={code ? "error" : "reason"} text={reason}>
          {code} {attempts > 0 && `at attempt ${attempts}`}
        </Entry>
      )}
      {replayFailure && <Entry label="no replay" text={replayFailure} />}
      <Entry label="version">
        <code>{shortVersion(version)}</code>{" "}
        {fuel > 0 && <span class="quiet">{shortNumber(fuel)} fuel</span>}
      </Entry>
    </dl>
  );
}

function Effect({ effect }: { readonly effect: Json<HistoryEffect> }): VNode | null {
  const { kind, name, message, request, value, valueBase64, delayMs } = effect;
  if (request?.part) return null;
  if (request)
    return (
      <Entry label="http" text={textOf(request)}>
        {request.method} {request.url}
      </Entry>
    );
  if (message)
    return (
      <Entry label={kind} text={textOf(message)}>
        {message.performative} to <Party address={name} />
      </Entry>
    );
  return (
    <Entry
      label={kind.replace("-", " ")}
      text={textOf({ content: value, contentBase64: valueBase64 })}
    >
      <span class="name">{name}</span>{" "}
      {kind === "timer-set" && (
        <span class="quiet">
          {Number.isNaN(new Date(delayMs).getTime())
            ? "never due"
            : `due in ${durationText(delayMs)}`}
        </span>
      )}
    </Entry>
  );
}

function Entry({
  label,
  text,
  children,
}: {
  readonly label: string;
  readonly text?: string | undefined;
  readonly children?: ComponentChildren;
}): VNode {
  return (
    <>
      <dt>{label}</dt>
      <dd>
        {children}
        <Text text={text} />
      </dd>
    </>
  );
}
