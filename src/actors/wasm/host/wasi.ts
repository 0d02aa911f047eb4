/**
 * The functions of WASI preview 1 that a C library needs to start and to print. They are deterministic: there are no
 * files, sockets or arguments, and the clock and the random numbers come from the turn. Specification:
 * https://github.com/WebAssembly/WASI (preview 1, witx)
 */
import { REFUSED_GROWTH_FD } from "../rewrite/appended-functions.ts";
import { HOST_FUEL, HostTrap, trap } from "./turn-context.ts";
import type { TurnContext } from "./turn-context.ts";

const SUCCESS = 0;
const BADF = 8;
const NOSYS = 52;
const SPIPE = 70;

const FILETYPE_CHARACTER_DEVICE = 2;

const SUBSCRIPTION_BYTES = 48;
const EVENT_BYTES = 32;
const CLOCK = 0;
const RELATIVE = 0;
const PAUSE_NS_MAX = 1_000_000n;

type HostFunction = (...args: never[]) => unknown;

/** Returns a function for each of these import names. A function that is not supported returns ENOSYS. */
export function wasiImports(
  turn: TurnContext,
  names: readonly string[],
): Record<string, HostFunction> {
  const u32 = (at: number, value: number): void => {
    const start = turn.range(at, 4, "wasi");
    turn.memory.bytes.writeUInt32LE(value, start);
  };
  const u64 = (at: number, value: bigint): void => {
    const start = turn.range(at, 8, "wasi");
    turn.memory.bytes.writeBigUInt64LE(value, start);
  };
  const write = (fd: number, vectors: number, count: number, written: number): number => {
    if (fd !== 1 && fd !== 2) return BADF;
    let total = 0;
    for (let i = 0; i < count >>> 0; i++) {
      const at = turn.range(vectors + 8 * i, 8, "fd_write");
      const length = turn.memory.bytes.readUInt32LE(at + 4);
      turn.print(fd === 1 ? 1 : 3, turn.memory.bytes.readUInt32LE(at), length);
      total += length;
    }
    u32(written, total < 2 ** 32 ? total : trap("HOST_CALL_INVALID", "fd_write: 4 GiB or more"));
    return SUCCESS;
  };
  const sizes = (count: number, bytes: number): number => {
    u32(count, 0);
    u32(bytes, 0);
    return SUCCESS;
  };
  const known: Record<string, HostFunction> = {
    fd_write: write,
    clock_time_get: (_id: number, _precision: bigint, at: number) => {
      turn.usedRandomness = true;
      // Returns 1 if the time is 0, as it is during initialisation, because Go would treat 0 as a broken clock.
      u64(at, turn.nowMs === 0 ? 1n : BigInt(Math.trunc(turn.nowMs)) * 1_000_000n);
      return SUCCESS;
    },
    clock_res_get: (_id: number, at: number) => {
      u64(at, 1_000_000n);
      return SUCCESS;
    },
    random_get: (ptr: number, length: number) => {
      turn.drawsRandom();
      const start = turn.range(ptr, length, "random_get");
      turn.charge((length >>> 0) * HOST_FUEL.randomByte);
      const end = start + (length >>> 0);
      for (let i = start; i < end; i++) turn.memory.bytes[i] = turn.random.nextUint32() >>> 24;
      return SUCCESS;
    },
    args_sizes_get: sizes,
    environ_sizes_get: sizes,
    args_get: () => SUCCESS,
    environ_get: () => SUCCESS,
    sched_yield: () => SUCCESS,
    fd_close: (fd: number) => {
      if (fd === REFUSED_GROWTH_FD) turn.noteRefusedGrowth();
      return SUCCESS;
    },
    fd_seek: () => SPIPE,
    fd_prestat_get: () => BADF,
    fd_fdstat_get: (fd: number, at: number) => {
      if (fd > 2) return BADF;
      const start = turn.range(at, 24, "fd_fdstat_get");
      turn.memory.bytes.fill(0, start, start + 24);
      turn.memory.bytes[start] = FILETYPE_CHARACTER_DEVICE;
      return SUCCESS;
    },
    poll_oneoff: pausing(turn),
    proc_exit: (code: number) => {
      throw new HostTrap("AGENT_FAILED", `proc_exit(${String(code)})${turn.lastWords}`);
    },
  };
  return Object.fromEntries(names.map((name) => [name, known[name] ?? (() => NOSYS)]));
}

/**
 * Returns the function `poll_oneoff`. It supports only sleeps of at most 1 ms, which Go makes while it reports a panic, and returns from them at once.
 * Any other wait gets ENOSYS, because time stands still during a turn.
 */
function pausing(turn: TurnContext): HostFunction {
  return (subscription: number, event: number, count: number, events: number) => {
    const from = turn.range(subscription, SUBSCRIPTION_BYTES, "poll_oneoff");
    const to = turn.range(event, EVENT_BYTES, "poll_oneoff");
    const countAt = turn.range(events, 4, "poll_oneoff");
    const { bytes } = turn.memory;
    const isPause = count === 1 && bytes[from + 8] === CLOCK && bytes[from + 40] === RELATIVE;
    if (!isPause || bytes.readBigUInt64LE(from + 24) > PAUSE_NS_MAX) return NOSYS;
    bytes.fill(0, to, to + EVENT_BYTES);
    bytes.copy(bytes, to, from, from + 8);
    bytes.writeUInt32LE(1, countAt);
    return SUCCESS;
  };
}
