/**
 * The scripted agent runs the operations that a message contains. It is a deterministic function of memory, message,
 * seed and time, except for operations that are meant to differ in replay.
 */
import {
  FLAG_CANCEL,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
} from "../../src/actors/message/envelope-codes.ts";
import { AT_CORRELATION, envelopeFlags, envelopeParts } from "../../src/actors/message/envelope.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { OUTCOME_PREFIX } from "../../src/actors/agent/flags.ts";
import { FLAGS, WORK, addressOf } from "./agents.ts";
import type { Guest } from "./guest.ts";
import { planOf, tokenOf } from "./plan.ts";
import type { Deed, Op, Plan } from "./plan.ts";

export interface Memory {
  turns: number;
  mix: number;
  /** Operations that wait for an answer or a timer. The key is the kind and the correlation of the answer or timer. */
  waiting: Record<string, Waiting>;
  /** Number of answers and timers that each open handler waits for, by the handler's number. */
  open: Record<string, number>;
}

/** Operations to run when an answer or timer arrives. */
interface Waiting {
  readonly handler: string;
  readonly ops: readonly Op[];
  /** True if the handler stays open until the answer or timer arrives. */
  readonly awaited: boolean;
}

/** Record of a turn that the agent emits as an event, for the ledger. */
export interface Note {
  readonly token: string;
  readonly turns: number;
  readonly count: number;
  readonly mix: number;
  readonly nowMs: number;
  readonly sender: string;
  readonly place: number | undefined;
  readonly drifts: boolean;
}

/** Thrown to simulate a crash of the process. */
export class ProcessCrash extends Error {}

export const NOTE_TOPIC = "note";

export function newMemory(): Memory {
  return { turns: 0, mix: 0, waiting: {}, open: {} };
}

/** Handles one message. Returns true if the handler stays open. */
export function runScript(memory: Memory, guest: Guest): boolean {
  const { bytes, offset } = guest.message;
  const flags = envelopeFlags(bytes, offset);
  const correlation = String(bytes.readBigUInt64LE(offset + AT_CORRELATION));
  const isAnswer = (flags & (FLAG_REPLY | FLAG_FAILURE | FLAG_TIMER)) !== 0;
  if ((flags & FLAG_CANCEL) !== 0) forget(memory, correlation);
  else guest.checkOpen(Object.keys(memory.open));
  const key = `${(flags & FLAG_TIMER) === 0 ? "ask" : "timer"} ${correlation}`;
  const waiting = isAnswer ? memory.waiting[key] : undefined;
  const plan = planOf(bytes, offset);
  // eslint-disable-next-line @typescript-eslint/no-dynamic-delete
  if (isAnswer) delete memory.waiting[key];
  const handler = guest.ownHandler;
  const continued = guest.continues && waiting?.awaited === true;
  if (continued) memory.open[handler] = memory.open[handler]! - 1;
  const ops = waiting?.awaited !== true ? plan.ops : continued ? waiting.ops : [];
  memory.turns++;
  note(memory, guest, plan, ops);
  for (const op of ops) runOp(memory, guest, handler, op);
  const stays = (memory.open[handler] ?? 0) > 0;
  // eslint-disable-next-line @typescript-eslint/no-dynamic-delete
  if (!stays) delete memory.open[handler];
  return stays;
}

/** Forgets an ended handler, or all handlers if the number is 0. */
function forget(memory: Memory, handler: string): void {
  for (const own of Object.keys(memory.open)) {
    // eslint-disable-next-line @typescript-eslint/no-dynamic-delete
    if (handler === "0" || own === handler) delete memory.open[own];
  }
}

function note(memory: Memory, guest: Guest, plan: Plan, ops: readonly Op[]): void {
  const { bytes, offset } = guest.message;
  const count = guest.count + 1;
  guest.put("count", String(count));
  const token = tokenOf(bytes, offset);
  const nowMs = guest.nowMs();
  const seen = [memory.mix, count, nowMs, guest.random() * 0x7fffffff, ...Buffer.from(token)];
  // A replay that reads another variant emits another note.
  const variants = FLAGS.map((flag) => guest.variant(flag)).join();
  if (variants !== ",") seen.push(...Buffer.from(variants));
  if (variants !== "," && count % 3 === 0) guest.emit(`${OUTCOME_PREFIX}third`, "");
  memory.mix = seen.reduce((mix, n) => (Math.imul(mix ^ n, 0x01000193) ^ (mix >>> 15)) | 0, 17);
  const parts = envelopeParts(bytes, offset);
  const text: Note = {
    token,
    turns: memory.turns,
    count,
    mix: memory.mix,
    nowMs,
    sender: bytes.toString("latin1", parts.sender, parts.receiver),
    place: plan.place,
    drifts: ops.some(({ op }) => op === "drift"),
  };
  guest.emit(NOTE_TOPIC, JSON.stringify({ note: text, address: guest.address }));
  guest.startPlaces(count);
}

function runOp(memory: Memory, guest: Guest, handler: string, op: Op): void {
  switch (op.op) {
    case "send":
      guest.send(op.to, op.plan);
      return;
    case "ask": {
      const number = guest.ask(op.to, op.ms, op.plan, op.header);
      await_(memory, handler, `ask ${number}`, op.then);
      if (op.watches !== true) return;
      const watcher = guest.ask(`caxton/progress/${number}-0`, 500, { ops: [] });
      await_(memory, handler, `ask ${watcher}`, []);
      return;
    }
    case "reply":
      if (!guest.hasReplied) guest.reply(op.bytes);
      return;
    case "put":
      guest.put(op.key, "x".repeat(op.bytes));
      return;
    case "delete":
      guest.delete(op.key);
      return;
    case "timer":
    case "replace-timer": {
      const id = op.op === "timer" ? guest.newId() : 0;
      guest.setTimer(id, op.ms, op.plan);
      memory.waiting[`timer ${id}`] = { handler, ops: [], awaited: false };
      return;
    }
    case "cancel":
      guest.cancelTimer(0);
      return;
    case "sleep": {
      const id = guest.newId();
      guest.setTimer(id, op.ms, { ops: [] });
      await_(memory, handler, `timer ${id}`, op.then);
      return;
    }
    case "wait":
      memory.open[handler] = (memory.open[handler] ?? 0) + 1;
      return;
    case "end-others":
      for (const other of Object.keys(memory.open)) {
        if (other === handler) continue;
        guest.end(other, op.bytes, op.fails);
        forget(memory, other);
      }
      return;
    case "walk": {
      if (op.steps === 0) return;
      const to = addressOf(WORK, Math.floor(guest.random() * op.keys));
      guest.send(to, { ops: [{ ...op, steps: op.steps - 1 }] });
      return;
    }
    case "destroy":
      guest.destroy();
      return;
    case "log":
      guest.log(`handled ${memory.turns}`);
      return;
    default:
      misbehave(guest, op.op);
  }
}

/** Keeps the handler open. The handler continues with `ops` when the answer arrives. */
function await_(memory: Memory, handler: string, key: string, ops: readonly Op[]): void {
  memory.waiting[key] = { handler, ops, awaited: true };
  memory.open[handler] = (memory.open[handler] ?? 0) + 1;
}

function misbehave(guest: Guest, deed: Deed): void {
  switch (deed) {
    case "trap":
      throw new Error("unreachable executed");
    case "fail":
      return guest.fail("it was told to");
    case "fuel":
      throw new CaxtonError("FUEL_EXHAUSTED");
    case "big":
      for (let i = 0; i < 1000; i++) guest.emit("big", "x".repeat(500));
      return;
    case "crash":
      throw new ProcessCrash();
    case "drift":
      guest.emit("drift", String(guest.entropy()));
      return;
    case "flaky":
      if (!guest.isReplay && guest.entropy() % 2 === 0) throw new Error("flaky");
  }
}
