/**
 * The host functions of the interface `caxton:agent/host`,
 * in the form in which a component's core module imports them.
 */
import { WASI_IMPORT_NAMES } from "../host/abi-imports.ts";
import type { AdapterKind } from "../host/guest-adapter.ts";
import { HostCalls, askTimeoutMs, caxtonImports } from "../host/host-calls.ts";
import { HostMessages } from "../host/host-messages.ts";
import { HostState } from "../host/host-state.ts";
import type { TurnContext } from "../host/turn-context.ts";
import { wasiImports } from "../host/wasi.ts";
import { BodyDraft } from "./body-draft.ts";
import { ComponentGuest } from "./component-guest.ts";
import {
  ASK,
  HOST_INTERFACE,
  OPTIONAL_BOOL,
  OPTIONAL_BYTES,
  SEND,
  type HOST_FUNCTIONS,
} from "./world.ts";

type HostFunction = (...args: never[]) => unknown;

/** Size of a list in the result of a function: its address and its length, with 4 bytes each. */
const LIST_BYTES = 8;

/**
 * The ABI adapter for components. A component implements the world `caxton:agent` of sdk/wit, and the host calls the
 * component through the canonical ABI.
 */
export const componentAdapter: AdapterKind = {
  imports: (turn) => ({
    [HOST_INTERFACE]: { ...sharedWithCore(turn), ...sends(turn), ...answers(turn) },
    wasi_snapshot_preview1: wasiImports(turn, WASI_IMPORT_NAMES),
  }),
  open: (exports, memory) => new ComponentGuest(exports, memory),
};

type HostName = keyof typeof HOST_FUNCTIONS;

/** Returns the functions that are the same as in the core ABI, because all their parameters are plain numbers. */
function sharedWithCore(turn: TurnContext): Partial<Record<HostName, HostFunction>> {
  const core = caxtonImports(turn);
  return {
    fail: core["fail"],
    "state-put": core["state_put"],
    "state-delete": core["state_delete"],
    emit: core["emit"],
    "timer-set": core["timer_set"],
    "timer-cancel": core["timer_cancel"],
    log: core["log"],
    now: core["now"],
    random: core["random"],
    destroy: core["destroy"],
  };
}

function sends(turn: TurnContext): Partial<Record<HostName, HostFunction>> {
  const messages = new HostMessages(turn);
  const draft = new BodyDraft(turn);
  return {
    send: (ptr: number) => {
      const at = turn.range(ptr, SEND.bytes, "send");
      draft.compose(at + SEND.at.body, at + SEND.at.to);
      messages.send(draft.bytes, 0, draft.length);
    },
    ask: (ptr: number) => {
      const at = turn.range(ptr, ASK.bytes, "ask");
      const timeoutMs = turn.memory.bytes.readUInt32LE(at + ASK.at["timeout-ms"]);
      draft.compose(at + ASK.at.body, at + ASK.at.to);
      return messages.ask(draft.bytes, 0, draft.length, askTimeoutMs(timeoutMs));
    },
    reply: (ptr: number) => {
      draft.compose(ptr >>> 0, undefined);
      messages.reply(draft.bytes, 0, draft.length);
    },
  };
}

/** Returns the functions that write their result to guest memory. */
function answers(turn: TurnContext): Partial<Record<HostName, HostFunction>> {
  const state = new HostState(turn);
  const calls = new HostCalls(turn);
  const guest = (): ComponentGuest => turn.memory.adapter as ComponentGuest;
  const optional = (value: Buffer | undefined, ptr: number, what: string): void => {
    const at = turn.range(ptr, OPTIONAL_BYTES.bytes, what);
    turn.memory.bytes[at] = value === undefined ? 0 : 1;
    if (value !== undefined) guest().writeBytes(at + OPTIONAL_BYTES.payloadAt, value);
  };
  return {
    "state-get": (key: number, keyLen: number, ptr: number) =>
      optional(state.get(key, keyLen), ptr, "state-get"),
    "state-list": (prefix: number, prefixLen: number, ptr: number) => {
      const at = turn.range(ptr, LIST_BYTES, "state-list");
      const keys = state.keys(prefix, prefixLen);
      const array = guest().alloc(keys.length * LIST_BYTES, 4);
      keys.forEach((key, i) => {
        guest().writeBytes(array + i * LIST_BYTES, Buffer.from(key, "latin1"));
      });
      guest().writeRange(at, array, keys.length);
    },
    config: (name: number, nameLen: number, ptr: number) =>
      optional(calls.config(name, nameLen), ptr, "config"),
    flag: (name: number, nameLen: number, ptr: number) => {
      const value = calls.flag(name, nameLen);
      const at = turn.range(ptr, OPTIONAL_BOOL.bytes, "flag");
      turn.memory.bytes[at] = value < 0 ? 0 : 1;
      turn.memory.bytes[at + OPTIONAL_BOOL.payloadAt] = value > 0 ? 1 : 0;
    },
    self: (ptr: number) => guest().writeBytes(turn.range(ptr, LIST_BYTES, "self"), calls.self()),
  };
}
