/**
 * The host functions for JavaScript programs. Most of them call the function of the import module `caxton` with the
 * same purpose, and convert QuickJS values.
 */
import { inflateRawSync } from "node:zlib";
import { escapeAddress, hashAddress } from "../../message/address.ts";
import { DRAFT_HEADER_BYTES } from "../../message/envelope.ts";
import { eventPathOf } from "../../message/event-token.ts";
import { caxtonImports, type CaxtonImports, HostCalls } from "../host/host-calls.ts";
import { HostMessages } from "../host/host-messages.ts";
import { HOST_FUEL, trap, type TurnContext } from "../host/turn-context.ts";
import { collationOf, compareTexts } from "./collation.ts";
import { HOST_FUNCTION_NAMES, type HostFunctionName, indexOf } from "./host-function-names.ts";
import { changeUrl, digest, parseUrl } from "./standards.ts";
import type { QuickJsGuest } from "./quickjs-guest.ts";
import { nearestOf } from "./vector-arguments.ts";

/**
 * A host function. `args` contains the addresses of the arguments, which are JSValues in the guest's memory. Returns
 * the address of the result, or undefined for the JavaScript value `undefined`.
 */
type HostFunction = (guest: QuickJsGuest, args: readonly number[]) => number | undefined;

/** Maximum size of the decompressed bytecode that `evaluate` loads. */
const BYTECODE_BYTES_MAX = 1024 * 1024;
const UPGRADE_HEAP_BYTES = 512 * 1024;

type HostFunctions = Readonly<Record<HostFunctionName, HostFunction>>;

/** Returns the import `host_call`, which QuickJS calls for every host function. `running` returns the calling guest. */
export function hostCall(turn: TurnContext, running: () => QuickJsGuest) {
  const functions = hostFunctions(turn, caxtonImports(turn));
  const table = HOST_FUNCTION_NAMES.map((name) => functions[name]);
  return (name: number, _bytes: number, _self: number, count: number, at: number): number => {
    const guest = running();
    // `Array.from` would take longer than most of the functions.
    const args: number[] = [];
    for (let i = 0; i < count; i++) args.push(guest.readU32(at + 4 * i));
    const call = table[indexOf(guest.bytes()[name]!)]!;
    return call(guest, args) ?? guest.calls.qjs_get_undefined();
  };
}

function hostFunctions(turn: TurnContext, caxton: CaxtonImports): HostFunctions {
  return {
    ...messageFunctions(turn, caxton),
    ...handlerFunctions(turn),
    ...stateFunctions(caxton),
    ...surroundings(turn, caxton),
    encode: (guest, [text]) =>
      withText(guest, text!, (at, length) => guest.calls.qjs_new_uint8_array(at, length)),
    decode: (guest, [utf8]) => {
      const { at, length } = guest.rangeOf(utf8!);
      // Decodes the text with Node.js, because QuickJS does not decode invalid UTF-8 in the standard way.
      const text = guest.bytes().toString("utf8", at, at + length);
      return guest.stringValue(Buffer.from(text));
    },
    fail: (guest, [error]) => guest.failWith(error!),
    promiseState: ({ calls }, [promise]) => calls.qjs_new_number(calls.qjs_promise_state(promise!)),
    promiseResult: ({ calls }, [promise]) => calls.qjs_promise_result(promise!),
    evaluate: (guest, [code]) => {
      const packed = Buffer.from(requiredText(guest, code!), "base64");
      const bytecode = inflateRawSync(packed, { maxOutputLength: BYTECODE_BYTES_MAX });
      turn.charge(bytecode.length * HOST_FUEL.standardByte);
      // Upgrades load their code with this call. Postpones the next garbage collection, which would take a large part of a small upgrade's time.
      guest.calls.qjs_set_gc_threshold(guest.calls.qjs_get_gc_threshold() + UPGRADE_HEAP_BYTES);
      return guest.evaluate(bytecode);
    },
    collectGarbage: ({ calls }) => {
      turn.charge(HOST_FUEL.call);
      // Triggers the collection through the threshold, because QuickJS recalculates the threshold only after a collection that was started this way.
      calls.qjs_set_gc_threshold(1);
      return undefined;
    },
    ...standardFunctions(turn),
    nearest: (guest, args) => nearestOf(guest, args, caxton.nearest),
    serve: (guest, functions) => {
      guest.serve(functions);
      return undefined;
    },
  };
}

function messageFunctions(turn: TurnContext, caxton: CaxtonImports) {
  const messages = new HostMessages(turn);
  const timers = new HostCalls(turn);
  return {
    send: (guest, args) =>
      withDraft(guest, args, (at, length) => {
        turn.charge(HOST_FUEL.call);
        messages.send(guest.bytes(), at, length);
        return undefined;
      }),
    ask: (guest, args) =>
      withDraft(guest, args, (at, length) => {
        const timeoutMs = guest.timeoutOf(args[4]!);
        const number = messages.ask(guest.bytes(), at, length, timeoutMs);
        return guest.calls.qjs_new_number(Number(number));
      }),
    write: (guest, args) =>
      withDraft(guest, args, (at, length) => {
        messages.write(guest.bytes(), at, length);
        return undefined;
      }),
    eventPath: (guest, [ask]) => {
      turn.charge(HOST_FUEL.call);
      const path = eventPathOf(turn.eventKey, turn.actor.address, guest.numberOf(ask!));
      return guest.stringValue(Buffer.from(path));
    },
    reply: (guest, args) =>
      withDraft(guest, args, (at, length) => {
        const refusal = turn.refusalOf(() => {
          turn.charge(HOST_FUEL.call);
          messages.reply(guest.bytes(), at, length);
        });
        return refusal === undefined ? undefined : guest.stringValue(Buffer.from(refusal));
      }),
    emit: (guest, [topic, content]) =>
      withText(guest, topic!, (at, length) => {
        const body = guest.rangeOf(content!);
        caxton.emit(at, length, body.at, body.length);
        return undefined;
      }),
    timerSet: (guest, args) => {
      const [id, delayMs, everyMs, isOfActor] = args.map((value) => guest.numberOf(value));
      timers.timerSet(BigInt(id!), delayMs!, 0, 0, everyMs, isOfActor === 1);
      return undefined;
    },
    destroy: () => {
      caxton.destroy();
      return undefined;
    },
    timerCancel: (guest, [id]) => {
      caxton.timer_cancel(BigInt(guest.numberOf(id!)));
      return undefined;
    },
  } satisfies Partial<HostFunctions>;
}

function handlerFunctions(turn: TurnContext) {
  return {
    ownHandler: (guest) => {
      turn.requireMessage("a handler");
      return guest.calls.qjs_new_number(turn.ownHandler);
    },
    actFor: (guest, [handler]) =>
      guest.calls.qjs_new_number(turn.actFor(guest.numberOf(handler!)) ? 1 : 0),
    endHandler: (guest, [handler, error]) => {
      const failure = error === undefined ? undefined : guest.failureOf(error);
      turn.endHandler(guest.numberOf(handler!), failure);
      return undefined;
    },
  } satisfies Partial<HostFunctions>;
}

function stateFunctions(caxton: CaxtonImports) {
  return {
    stateGet: (guest, [key]) =>
      withText(guest, key!, (at, length) =>
        answer(guest, "bytes", (buf, bytes) => caxton.state_get(at, length, buf, bytes)),
      ),
    statePut: (guest, [key, value]) =>
      withText(guest, key!, (at, length) => {
        const content = guest.rangeOf(value!);
        caxton.state_put(at, length, content.at, content.length);
        return undefined;
      }),
    stateDelete: (guest, [key]) =>
      withText(guest, key!, (at, length) => {
        caxton.state_delete(at, length);
        return undefined;
      }),
    stateList: (guest, [prefix]) =>
      withText(guest, prefix!, (at, length) =>
        answer(guest, "bytes", (buf, bytes) => caxton.state_list(at, length, buf, bytes)),
      ),
  } satisfies Partial<HostFunctions>;
}

function surroundings(turn: TurnContext, caxton: CaxtonImports) {
  const calls = new HostCalls(turn);
  return {
    log: (guest, [level, text]) =>
      withText(guest, text!, (at, length) => {
        caxton.log(guest.numberOf(level!), at, length);
        return undefined;
      }),
    now: (guest) => guest.calls.qjs_new_number(caxton.now()),
    random: (guest) => guest.calls.qjs_new_number(caxton.random()),
    config: (guest, [name]) =>
      withText(guest, name!, (at, length) =>
        answer(guest, "string", (buf, bytes) => caxton.config_get(at, length, buf, bytes)),
      ),
    flag: (guest, [name]) =>
      withText(guest, name!, (at, length) =>
        guest.calls.qjs_new_number(caxton.flag_get(at, length)),
      ),
    carried: (guest) => guest.bytesValue(calls.carried()),
    self: (guest) => {
      turn.requireMessage("self");
      return guest.stringValue(turn.actor.addressBytes);
    },
  } satisfies Partial<HostFunctions>;
}

/** Converts a value to text, or traps. The conversion fails if the value is undefined, if its `toString` throws, or if the program is out of memory. */
function requiredText(guest: QuickJsGuest, value: number): string {
  return guest.textOf(value) ?? trap("HOST_CALL_INVALID", "an argument can't be converted to text");
}

function standardFunctions(turn: TurnContext) {
  const textOf = (guest: QuickJsGuest, value: number): string => {
    const text = requiredText(guest, value);
    turn.charge(HOST_FUEL.call + text.length * HOST_FUEL.standardByte);
    return text;
  };
  return {
    parseUrl: (guest, [url, base]) => {
      const parts = parseUrl(textOf(guest, url!), textOf(guest, base!));
      return parts === undefined ? undefined : guest.stringValue(Buffer.from(parts));
    },
    changeUrl: (guest, [url, part, value]) => {
      const parts = changeUrl(textOf(guest, url!), textOf(guest, part!), textOf(guest, value!));
      return guest.stringValue(Buffer.from(parts));
    },
    digest: (guest, [algorithm, data]) => {
      // Reads the name before the bytes. Reading the name can grow the guest's memory, and a buffer with the bytes
      // would then become unusable.
      const name = textOf(guest, algorithm!);
      const bytes = guest.bytesOf(data!);
      turn.charge(bytes.length * HOST_FUEL.standardByte);
      return guest.bytesValue(digest(name, bytes));
    },
    compare: (guest, [a, b, rules]) => {
      const collation = rules === undefined ? undefined : collationOf(textOf(guest, rules));
      const order = compareTexts(textOf(guest, a!), textOf(guest, b!), collation);
      return guest.calls.qjs_new_number(Math.sign(order));
    },
  } satisfies Partial<HostFunctions>;
}

const CODES_BYTES = 2;
const CONTENT_IS_BYTES = 1 << 16;

/** Writes a draft of a message (see docs/reference/agent-abi.md) to guest memory and passes its address and length to `use`. */
function withDraft(
  guest: QuickJsGuest,
  [to, codesValue, content, extensions]: readonly number[],
  use: (at: number, length: number) => number | undefined,
): number | undefined {
  const { calls } = guest;
  const codes = guest.numberOf(codesValue!);
  const hasExtensions = calls.qjs_is_undefined(extensions!) === 0;
  const added = hasExtensions ? guest.rangeOf(extensions!) : { at: 0, length: 0 };
  const compose = (body: number, bodyBytes: number): number | undefined =>
    withText(guest, to!, (written, writtenBytes) => {
      const address = guest.bytes().subarray(written, written + writtenBytes);
      const receiver = guest.escapesKeys ? Buffer.from(address) : receiverOf(address);
      const length = DRAFT_HEADER_BYTES + receiver.length + added.length + bodyBytes;
      const draft = guest.allocate(length);
      const memory = guest.bytes();
      memory.writeUInt16LE(0, draft);
      memory.writeUInt16LE(codes & 0xffff, draft + CODES_BYTES);
      memory.writeUInt32LE(receiver.length, draft + 4);
      memory.writeUInt32LE(added.length, draft + 8);
      memory.writeUInt32LE(bodyBytes, draft + 12);
      let at = draft + DRAFT_HEADER_BYTES;
      at += receiver.copy(memory, at);
      for (const [from, bytes] of [
        [added.at, added.length],
        [body, bodyBytes],
      ] as const) {
        memory.copyWithin(at, from, from + bytes);
        at += bytes;
      }
      const result = use(draft, length);
      calls.wasm_free(draft);
      return result;
    });
  if ((codes & CONTENT_IS_BYTES) === 0) return withText(guest, content!, compose);
  const body = guest.rangeOf(content!);
  return compose(body.at, body.length);
}

/**
 * Escapes the key in a receiver's address, because programs write keys without escapes. For a reply, the receiver is
 * empty.
 */
function receiverOf(written: Buffer): Buffer {
  const isSame = !written.includes("~") && hashAddress(written, 0, written.length) >= 0;
  const hasKey = written.indexOf("/", written.indexOf("/") + 1) > written.indexOf("/");
  // Returns a valid address unchanged. Also returns a receiver without a key unchanged, because the host call completes
  // it or reports it as an invalid address.
  if (isSame || !hasKey) return Buffer.from(written);
  try {
    return Buffer.from(escapeAddress(written.toString()));
  } catch (error) {
    return trap("INVALID_ADDRESS", (error as Error).message);
  }
}

/** Converts a value to UTF-8 text in guest memory, passes the text to `use`, and then frees the text. */
function withText(
  guest: QuickJsGuest,
  value: number,
  use: (at: number, length: number) => number | undefined,
): number | undefined {
  const { at, length } = guest.utf8Of(value);
  if (at === 0) guest.failWith(guest.calls.qjs_get_exception());
  const result = use(at, length);
  guest.calls.qjs_free_cstring(at);
  return result;
}

/**
 * Runs a host call that writes its result to a buffer. Returns the result as a QuickJS value, or undefined if there is
 * no result.
 */
function answer(
  guest: QuickJsGuest,
  kind: "bytes" | "string",
  call: (buf: number, bytes: number) => number,
): number | undefined {
  const length = call(0, 0);
  if (length < 0) return undefined;
  const buf = guest.allocate(length || 1);
  call(buf, length);
  const { calls } = guest;
  const make = kind === "bytes" ? calls.qjs_new_uint8_array : calls.qjs_new_string;
  const value = make(buf, length);
  calls.wasm_free(buf);
  return value;
}
