/** Counts an agent's sends and asks by the agent that receives them. Runs for each such message, and so makes no string. */
import { agentOf } from "../../message/address.ts";
import { envelopeParts } from "../../message/envelope.ts";

const SLASH = 0x2f;

export class SentCounts {
  /** `mayWait` outlasts deployments, because pinned actors and open handlers do. */
  readonly receivers: { readonly agent: string; messages: number; mayWait: boolean }[] = [];

  /** Adds a receiver that an actor waits to send to. */
  note(agent: string): void {
    if (!this.receivers.some((each) => each.agent === agent))
      this.receivers.push({ agent, messages: 0, mayWait: false });
  }

  /** Ignores receivers that are not `deployed`, so the list stays short. `mayWait` says that the sender may wait for an answer. Returns the receiver's agent. */
  count(
    bytes: Buffer,
    offset: number,
    deployed: ReadonlyMap<string, unknown>,
    mayWait: boolean,
  ): string {
    const { receiver, extensions } = envelopeParts(bytes, offset);
    for (const counted of this.receivers) {
      const { agent } = counted;
      if (bytes[receiver + agent.length] !== SLASH) continue;
      let at = agent.length - 1;
      while (at >= 0 && agent.charCodeAt(at) === bytes[receiver + at]) at--;
      if (at >= 0) continue;
      counted.messages++;
      counted.mayWait ||= mayWait;
      return agent;
    }
    const agent = agentOf(bytes.toString("latin1", receiver, extensions));
    if (deployed.has(agent)) this.receivers.push({ agent, messages: 1, mayWait });
    return agent;
  }
}
