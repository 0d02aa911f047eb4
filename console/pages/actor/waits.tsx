import type { ComponentChildren, VNode } from "preact";
import type { GetActorResponse, Wait } from "../../../src/gen/caxton/v1/actor.ts";
import type { Json } from "../../api/json.ts";
import { many } from "../../ui/format.ts";
import { Party, Time, TraceLink } from "../../ui/parts.tsx";
import { href } from "../../ui/route.ts";
import { Empty } from "../../ui/states.tsx";
import { CancelMessage } from "./actions.tsx";

export function Waits({ actor, waits }: Json<GetActorResponse>): VNode {
  if (waits.length > 0)
    return (
      <ul class="items">
        {waits.map((wait) => (
          <li key={wait.kind === "handler" ? `${wait.messageId} ${wait.name}` : undefined}>
            {describe(wait, actor!.address)}
          </li>
        ))}
      </ul>
    );
  const { mailboxMessages, status } = actor!;
  if (status === "quarantined") return <Empty>An operator, who releases it.</Empty>;
  if (mailboxMessages === 0) return <Empty>Nothing but its next message.</Empty>;
  return (
    <Empty>
      Its turn, with {many(mailboxMessages, "message")}. If they stay, check whether its agent is
      suspended or over its quota.
    </Empty>
  );
}

function describe(
  { kind, name, messageId, untilMs }: Json<Wait>,
  address: string,
): ComponentChildren {
  const time = <Time ms={untilMs} />;
  const deadline = untilMs > 0 && <span class="quiet">, fails {time}</span>;
  switch (kind) {
    case "handler":
      return (
        <>
          The end of its handler for <TraceLink id={messageId} /> from <Party address={name} />{" "}
          {messageId && <CancelMessage address={address} id={messageId} sender={name} />}
        </>
      );
    case "reply":
      return <>A reply or an event{deadline}</>;
    case "http":
      return (
        <>
          A response from <code>{name}</code>
          {deadline}
        </>
      );
    case "task":
      return (
        <>
          A task in the queue{" "}
          <a class="name" href={href(["queues", address.split("/", 1)[0]!, name])}>
            {name}
          </a>
          {deadline}
        </>
      );
    case "timer":
      return (
        <>
          A timer<span class="quiet">, {untilMs > 0 ? <>fires {time}</> : "is being handled"}</span>
        </>
      );
    case "retry":
      return (
        <>
          The next attempt at its first message<span class="quiet">, {time}</span>
        </>
      );
    default:
      return name === "" ? (
        "Space in the mailbox of a receiver"
      ) : (
        <>
          Space in the mailboxes of <code>{name}</code>
        </>
      );
  }
}
