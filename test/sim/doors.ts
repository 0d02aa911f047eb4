/**
 * Works out from a partition's log which messages between agents it must refuse, without the kernel's code for that.
 */
import type { AgentRevision } from "../../src/actors/agent/agent-revision.ts";
import { FLAG_ASSEMBLED } from "../../src/actors/message/content-parts.ts";
import { FLAG_WANTS_REPLY } from "../../src/actors/message/envelope-codes.ts";
import { envelopeFlags, envelopeParts } from "../../src/actors/message/envelope.ts";
import type { Control } from "../../src/actors/partition/control.ts";
import { tokenOf } from "./plan.ts";

export class Doors {
  /** Tokens of messages. One that was sent twice can be in both sets. */
  readonly refused = new Set<string>();
  readonly allowed = new Set<string>();
  private readonly revision: (id: number) => AgentRevision;
  /** Callers by the name of a namespace or of an agent. */
  private readonly callers = new Map<string, readonly string[] | undefined>();

  constructor(revision: (id: number) => AgentRevision) {
    this.revision = revision;
  }

  control(control: Control): void {
    const { callers } = this;
    if (control.kind === "remove") callers.delete(control.agent);
    if (control.kind === "deploy") {
      callers.set(control.agent, this.revision(control.revision).manifest.callers);
    }
    if (control.kind !== "namespaces") return;
    for (const name of callers.keys()) if (!name.includes("/")) callers.delete(name);
    for (const [name, rules] of control.rules) callers.set(name, [name, ...rules.callers]);
  }

  /** Called with each message of an agent that arrives in the partition. */
  arrived(envelope: Buffer): void {
    if ((envelopeFlags(envelope, 0) & ~(FLAG_WANTS_REPLY | FLAG_ASSEMBLED)) !== 0) return;
    const { sender, receiver, extensions } = envelopeParts(envelope, 0);
    const [from, to] = [
      namesIn(envelope, sender, receiver),
      namesIn(envelope, receiver, extensions),
    ];
    const callers = this.callers.get(to.agent) ?? this.callers.get(to.namespace) ?? ["*"];
    const isAllowed = [...callers, to.agent].some((name) =>
      ["*", from.namespace, from.agent].includes(name),
    );
    (isAllowed ? this.allowed : this.refused).add(tokenOf(envelope, 0));
  }
}

function namesIn(envelope: Buffer, from: number, to: number): { namespace: string; agent: string } {
  const [namespace, name] = envelope.toString("latin1", from, to).split("/") as [string, string];
  return { namespace, agent: `${namespace}/${name}` };
}
