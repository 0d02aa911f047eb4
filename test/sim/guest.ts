/** Gives scripted agents the real host calls of the current turn, with a small memory. */
import { VARIANT_PREFIX } from "../../src/actors/agent/flags.ts";
import { TAG_HEADER } from "../../src/actors/message/envelope-codes.ts";
import { DRAFT_HEADER_BYTES } from "../../src/actors/message/envelope.ts";
import { caxtonImports } from "../../src/actors/wasm/host/host-calls.ts";
import type { TurnContext } from "../../src/actors/wasm/host/turn-context.ts";
import type { PendingMessage } from "../../src/actors/partition/state/pending-message.ts";
import { promise } from "./failure.ts";
import { contentOf, tokenOf } from "./plan.ts";
import type { Plan } from "./plan.ts";

const MEMORY_BYTES = 1_048_576;
const SMALL_REPLY_BYTES = 1000;
const VALUE_AT = 32_768;
/** Number of positions that are reserved for the sends of one turn. */
const PLACES_PER_TURN = 1000;

const FAILURE = { code: "AGENT_FAILED", reason: "it was woken and failed" };

interface HostCalls {
  send(ptr: number, len: number): void;
  ask(ptr: number, len: number, timeoutMs: number): bigint;
  reply(ptr: number, len: number): void;
  fail(ptr: number, len: number): never;
  state_get(key: number, keyLen: number, buf: number, bufLen: number): number;
  state_put(key: number, keyLen: number, value: number, valueLen: number): void;
  state_delete(key: number, keyLen: number): void;
  emit(topic: number, topicLen: number, ptr: number, len: number): void;
  timer_set(id: bigint, delayMs: number, ptr: number, len: number): void;
  timer_cancel(id: bigint): void;
  destroy(): void;
  log(level: number, ptr: number, len: number): void;
  config_get(key: number, keyLen: number, buf: number, bufLen: number): number;
  now(): number;
  random(): number;
}

export class Guest {
  private readonly turn: TurnContext;
  private readonly host: HostCalls;
  private readonly bytes = Buffer.allocUnsafeSlow(MEMORY_BYTES);
  /** Returns random numbers that differ in replay. Agents use them only to simulate a replay with other effects. */
  readonly entropy: () => number;
  private place = 0;

  constructor(turn: TurnContext, entropy: () => number) {
    this.turn = turn;
    this.entropy = entropy;
    this.host = caxtonImports(turn);
    turn.memory = { bytes: this.bytes, refresh: () => undefined };
  }

  get message(): PendingMessage {
    return this.turn.message;
  }

  get address(): string {
    return this.turn.actor.address;
  }

  get isReplay(): boolean {
    return this.turn.replayState !== undefined;
  }

  /** True if the turn continues an open handler. */
  get continues(): boolean {
    return this.turn.handler !== undefined;
  }

  /** Number of the handler that the turn belongs to. */
  get ownHandler(): string {
    return String(this.turn.ownHandler);
  }

  /**
   * Checks that the guest knows every open handler. The guest may also know ended handlers whose cancel message was
   * abandoned.
   */
  checkOpen(known: readonly string[]): void {
    const open = [...this.turn.openHandlers.keys()].map(String);
    promise(
      open.every((handler) => known.includes(handler)),
      () => `${this.address} knows handlers ${known.join()} and has ${open.join()}`,
    );
  }

  /** Ends another open handler of the actor. */
  end(handler: string, bytes: number, fails: boolean): void {
    if (!this.turn.actFor(Number(handler))) return;
    if (!this.hasReplied && !fails) this.reply(bytes);
    this.turn.endHandler(Number(handler), fails ? FAILURE : undefined);
  }

  get hasReplied(): boolean {
    return this.turn.replied;
  }

  /** Number of all turns of the actor. It is kept in key-value state, so it survives a reset of the memory. */
  get count(): number {
    return Number(this.get("count") ?? "0");
  }

  /** Returns an id that the actor never uses again. */
  newId(): number {
    return this.place++;
  }

  private write(at: number, text: string): number {
    return this.bytes.write(text, at);
  }

  private draft(receiver: string, plan: Plan, header?: string): number {
    const { bytes } = this;
    const content = contentOf(plan);
    bytes.fill(0, 0, DRAFT_HEADER_BYTES);
    bytes.writeUInt16LE(receiver.length, 4);
    bytes.writeUInt32LE(Buffer.byteLength(content), 12);
    this.write(DRAFT_HEADER_BYTES, receiver);
    let end = DRAFT_HEADER_BYTES + receiver.length;
    if (header !== undefined) {
      const length = this.write(end + 4, header.includes("\0") ? header : `${header}\0`);
      bytes.writeUInt32LE(TAG_HEADER | (length << 16), end);
      bytes.writeUInt32LE(4 + length, 8);
      end += 4 + length;
    }
    return end + this.write(end, content);
  }

  /** Adds a unique token to sends of ephemeral actors, because their ids may repeat after a crash. */
  private named(plan: Plan): Plan {
    return this.turn.actor.agent.isEphemeral ? { ...plan, token: `e${this.entropy()}` } : plan;
  }

  private placed(plan: Plan): Plan {
    return this.named({ ...plan, place: this.place++ });
  }

  startPlaces(count: number): void {
    this.place = count * PLACES_PER_TURN;
  }

  send(to: string, plan: Plan): void {
    this.host.send(0, this.draft(to, this.placed(plan)));
  }

  ask(to: string, ms: number, plan: Plan, header?: string): bigint {
    return this.host.ask(0, this.draft(to, this.placed(plan), header), ms);
  }

  reply(bytes: number): void {
    const plan = bytes > SMALL_REPLY_BYTES ? { bulk: bytes } : { padding: "x".repeat(bytes) };
    this.host.reply(0, this.draft("", this.named({ ops: [], ...plan })));
  }

  get(key: string): string | undefined {
    const length = this.host.state_get(0, this.write(0, key), VALUE_AT, VALUE_AT);
    return length < 0 ? undefined : this.bytes.toString("utf8", VALUE_AT, VALUE_AT + length);
  }

  variant(flag: string): string {
    const length = this.host.config_get(
      0,
      this.write(0, VARIANT_PREFIX + flag),
      VALUE_AT,
      VALUE_AT,
    );
    return this.bytes.toString("utf8", VALUE_AT, VALUE_AT + Math.max(0, length));
  }

  put(key: string, value: string): void {
    this.host.state_put(0, this.write(0, key), VALUE_AT, this.write(VALUE_AT, value));
  }

  delete(key: string): void {
    this.host.state_delete(0, this.write(0, key));
  }

  emit(topic: string, text: string): void {
    this.host.emit(0, this.write(0, topic), VALUE_AT, this.write(VALUE_AT, text));
  }

  setTimer(id: number, ms: number, plan: Plan): void {
    const { bytes, offset } = this.message;
    const token = `${tokenOf(bytes, offset)}+${this.place++}`;
    this.host.timer_set(BigInt(id), ms, 0, this.write(0, JSON.stringify({ ...plan, token })));
  }

  cancelTimer(id: number): void {
    this.host.timer_cancel(BigInt(id));
  }

  destroy(): void {
    this.host.destroy();
  }

  log(text: string): void {
    this.host.log(1, 0, this.write(0, text));
  }

  fail(text: string): never {
    this.host.fail(0, this.write(0, text));
  }

  nowMs(): number {
    return this.host.now();
  }

  random(): number {
    return this.host.random();
  }
}
