/** Readers that get the outputs of a partition from the same source: from its owner, or from one scan of its log. */
import { asBuffer } from "../../../base/bytes.ts";
import { SMALL_MESSAGE_BYTES_MAX } from "../../../base/config/limit-bounds.ts";
import type { Output, OutputReader } from "../../contract/outputs.ts";
import { decodeMessage } from "../../message/envelope.ts";
import type { LoggedOutput } from "./frame-outputs.ts";

export interface Member {
  readonly actor: string;
  readonly reader: OutputReader;
  /** The reader has received all outputs up to this position or its group's position, whichever is higher. */
  position: number;
  /** Undefined after the reader has left. */
  group: ReaderGroup | undefined;
  hasCaughtUp: boolean;
}

export class ReaderGroup {
  /** All outputs up to this position were delivered. Tracked per group, so that idle readers need no updates. */
  position = 0;
  readonly #byActor = new Map<string, Set<Member>>();
  readonly #textOf: (position: number) => string;

  constructor(textOf: (position: number) => string) {
    this.#textOf = textOf;
  }

  get isEmpty(): boolean {
    return this.#byActor.size === 0;
  }

  get members(): Member[] {
    return [...this.#byActor.values()].flatMap((members) => [...members]);
  }

  of(actor: string): Member[] {
    return [...(this.#byActor.get(actor) ?? [])];
  }

  follows(actor: string): boolean {
    return this.#byActor.has(actor);
  }

  /** Moves a member into this group. The member must have received all outputs up to this group's position. */
  add(member: Member): void {
    leave(member);
    member.group = this;
    this.#byActor.getOrInsertComputed(member.actor, () => new Set()).add(member);
  }

  remove(member: Member): void {
    const members = this.#byActor.get(member.actor)!;
    members.delete(member);
    if (members.size === 0) this.#byActor.delete(member.actor);
  }

  deliver({ actor, position, envelope }: LoggedOutput): void {
    const members = this.#byActor.get(actor);
    if (members === undefined) return;
    const textOf = (): string => this.#textOf(position);
    let text: string | undefined;
    const output: Output = {
      message: decodeMessage(asBuffer(envelope), 0, envelope.length > SMALL_MESSAGE_BYTES_MAX),
      get position() {
        return (text ??= textOf());
      },
    };
    for (const member of members) {
      if (member.position >= position) continue;
      member.position = position;
      member.reader.deliver(output);
    }
  }
}

export function positionOf({ position, group }: Member): number {
  return Math.max(position, group?.position ?? 0);
}

export function leave(member: Member): void {
  member.position = positionOf(member);
  member.group?.remove(member);
  member.group = undefined;
}

export function fail(member: Member, error: Error): void {
  if (member.group === undefined) return;
  leave(member);
  member.reader.failed(error);
}
