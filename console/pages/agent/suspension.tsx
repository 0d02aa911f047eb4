import type { VNode } from "preact";
import { call } from "../../api/client.ts";
import { Action } from "../../ui/action.tsx";
import { commandText } from "../../ui/format.ts";

export function Suspension({
  agent,
  isSuspended,
}: {
  readonly agent: string;
  readonly isSuspended: boolean;
}): VNode {
  const [verb, label] = isSuspended ? ["resume", "Resume"] : ["suspend", "Suspend"];
  const run = async (): Promise<string> => {
    await call(`agents/${agent}:${verb}`, { body: {} });
    return `${agent} ${isSuspended ? "runs again" : "is suspended"}.`;
  };
  return (
    <Action
      key={verb}
      label={label}
      title={`${label} ${agent}`}
      permission="agents.operate"
      resource={agent}
      command={commandText(`agent ${verb}`, [agent])}
      run={run}
    >
      <p>
        {isSuspended
          ? "Its actors handle the messages that have waited."
          : "Its actors handle no messages until it is resumed. Sends wait in their mailboxes, and asks fail."}
      </p>
    </Action>
  );
}
