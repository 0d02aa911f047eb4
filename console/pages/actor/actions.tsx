/** The changes that a user can make to an actor. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ForkActorResponse, RevertActorResponse } from "../../../src/gen/caxton/v1/actor.ts";
import type { CancelMessageResponse } from "../../../src/gen/caxton/v1/message.ts";
import { actorPath, call, readActor } from "../../api/client.ts";
import { useLoad } from "../../api/load.ts";
import { Action } from "../../ui/action.tsx";
import { commandText, many } from "../../ui/format.ts";
import { actorHref, agentHref, agentOf } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";

interface OfActor {
  readonly address: string;
}

export function Release({ address }: OfActor): VNode {
  const run = async (): Promise<string> => {
    await readActor(address);
    await call(`${actorPath(address)}:release`, { body: {} });
    return `Released ${address}.`;
  };
  return (
    <Action
      label="Release"
      title={`Release ${address}`}
      permission="agents.operate"
      resource={address}
      command={commandText("actor release", [address])}
      run={run}
    >
      <p>
        It continues from its last committed turn. If the cause is still there, it is quarantined
        again.
      </p>
    </Action>
  );
}

export function CancelMessage({
  address,
  id,
  sender,
}: OfActor & { readonly id: string; readonly sender: string }): VNode {
  const run = async (): Promise<string> => {
    const body = { receiver: address, id, sender };
    const { outcome } = await call<CancelMessageResponse>("messages:cancel", { body });
    return outcome === "not-found" ? `${id} has already ended.` : `Cancelled ${id}.`;
  };
  return (
    <Action
      label="Cancel message"
      title={`Cancel ${id} from ${sender}`}
      isDangerous
      permission="agents.operate"
      resource={address}
      command={commandText("message cancel", [address, id], { sender })}
      run={run}
    >
      <p>
        Its handler stops, and so do the actors and HTTP calls that it waits for. Its work so far
        stays, unless its code undoes it.
      </p>
    </Action>
  );
}

export function Delete({ address }: OfActor): VNode {
  const run = async (): Promise<string> => {
    await call(actorPath(address), { method: "DELETE" });
    location.hash = agentHref(agentOf(address), "actors");
    return `Deleted ${address}.`;
  };
  return (
    <Action
      label="Delete"
      title={`Delete ${address}`}
      isDangerous
      permission="agents.deploy"
      resource={address}
      command={commandText("actor delete", [address])}
      run={run}
    >
      <p>
        This deletes its state, its messages and its history, and can't be undone. A later message
        creates a new actor.
      </p>
    </Action>
  );
}

export function Fork({ address, turn }: OfActor & { readonly turn: number | undefined }): VNode {
  const [key, setKey] = useState("");
  const run = async (): Promise<string> => {
    const body = { key, at: { turn } };
    const { actor, copied } = await call<ForkActorResponse>(`${actorPath(address)}:fork`, { body });
    location.hash = actorHref(actor!.address);
    return `Created ${actor!.address} from turn ${copied!.turn}.`;
  };
  return (
    <Action
      label="Fork"
      title={`Fork ${address}`}
      permission="agents.operate"
      resource={agentOf(address)}
      command={commandText("actor fork", [address, key || "KEY"], { at: turn })}
      run={run}
    >
      <p>
        The new actor gets the memory, the state and the timers{" "}
        {turn === undefined ? "of now" : `from after turn ${turn}`}. If it has timers, it is
        quarantined until you release it.
      </p>
      <label>
        Key of the new actor
        <input
          type="text"
          required
          value={key}
          onInput={(event) => setKey(event.currentTarget.value)}
        />
      </label>
    </Action>
  );
}

export function Revert({ address, turn }: OfActor & { readonly turn: number }): VNode {
  const [ifTurn, setIfTurn] = useState<number>();
  const [ifIncarnation, setIfIncarnation] = useState<number>();
  const revert = (more: object) =>
    call<RevertActorResponse>(`${actorPath(address)}:revert`, { body: { to: { turn }, ...more } });
  const run = async (): Promise<string> => {
    const { undoTurn, undoAtMs } = await revert({ ifTurn, ifIncarnation });
    location.hash = actorHref(address);
    // The console reverts only to turns.
    const to = undoAtMs === undefined ? undoTurn : new Date(undoAtMs).toISOString();
    return `Reverted to turn ${turn}. To undo it: ${commandText("actor revert", [address], { to })}`;
  };
  const preview = async () => {
    setIfTurn(undefined);
    const report = await revert({ dryRun: true });
    setIfTurn(report.newestTurn);
    setIfIncarnation(report.actor?.incarnation);
    return report;
  };
  return (
    <Action
      label={`Revert to turn ${turn}`}
      title={`Revert ${address}`}
      isDangerous
      isReady={ifTurn !== undefined}
      permission="agents.operate"
      resource={address}
      command={commandText("actor revert", [address], { to: turn, "if-turn": ifTurn })}
      run={run}
    >
      <RevertPreview load={preview} />
    </Action>
  );
}

function RevertPreview({
  load,
}: {
  readonly load: () => ReturnType<typeof call<RevertActorResponse>>;
}): VNode {
  return (
    <Loaded load={useLoad([], load)} what="Checking what would stay done">
      {({
        copied,
        newestTurn,
        sends,
        events,
        httpCalls,
        tasks,
        replies,
        effects,
        openHandlers,
      }) => (
        <>
          <p>
            This takes back {many(newestTurn - copied!.turn, "turn")}. What has left the actor stays
            done: {many(sends, "send")}, {many(events, "event")}, {many(httpCalls, "HTTP call")}
            {tasks > 0 && `, ${many(tasks, "task")}`} and {replies}{" "}
            {replies === 1 ? "reply" : "replies"}.
            {openHandlers > 0 && ` ${many(openHandlers, "open handler")} will fail.`}
          </p>
          <ul class="items">
            {effects.map(({ turn, kind, target }) => (
              <li>
                Turn {turn}: {kind} <span class="name">{target}</span>
              </li>
            ))}
          </ul>
        </>
      )}
    </Loaded>
  );
}
