/** Connects an agent's module to the host. */
import type { Context, Message, SetTimer } from "caxton";
import { HandlerContext } from "./context.ts";
import {
  FLAG_CANCEL,
  FLAG_FAILURE,
  FLAG_REPLY,
  FLAG_TIMER,
  TOP_LEVEL_TIMERS,
} from "../../../src/actors/message/envelope-codes.ts";
import {
  APP_FEATURE,
  BOTH_FEATURE,
  LARGE_BODIES_FEATURE,
  REQUESTS_TO_CONFIG,
  TIMERS_FEATURE,
  WHOLE_BODIES_FEATURE,
} from "../../../src/actors/message/large-bodies.ts";
import "./globals.ts";
import {
  answered,
  begin,
  endedByHost,
  finish,
  fired,
  type Handler,
  rejected,
  setTimers,
  skipTimerIds,
  withoutTurn,
} from "./handlers.ts";
import { host } from "./host.ts";
import { stateFrom, stateText } from "./json.ts";
import { withBody } from "./large-bodies.ts";
import { IncomingMessage } from "./message.ts";
import { type App, nodeHeader, type Room, web } from "./requests.ts";
import { TerminalError } from "./terminal-error.ts";
import { timersFrom, timersText } from "./timer-list.ts";
import { migrationsOf, started } from "./variables/program.ts";
import type { Instructions } from "./variables/report.ts";
import { loadExporting, loadImporting } from "./variables/resident.ts";

interface AgentModule extends Room {
  readonly default?: Partial<App> | null;
  readonly onMessage?: (message: Message, ctx: Context) => unknown;
  readonly exportState?: () => unknown;
  readonly importState?: (state: unknown) => void;
  readonly importTimers?: (timers: readonly SetTimer[]) => void;
  readonly migrations?: unknown;
}

/** First byte of an exported state. It tells whether the agent's own state is bytes or text. */
const AS_BYTES = 0;
const AS_TEXT = 1;
/** First byte of a request to import, which has the host's instructions. */
const WITH_INSTRUCTIONS = 2;
/** Size of the header of an exported state: the format, and the length of the timers' text as a u32. */
const HEADER_BYTES = 5;
const ONLY_REQUESTS =
  "This agent answers only HTTP requests to its routes (spec.http). To take other messages, export onMessage too.";

/** Features of the runtime, which the server reads at deployment. Optional parts of the runtime add theirs. */
export const features = [LARGE_BODIES_FEATURE, WHOLE_BODIES_FEATURE, TIMERS_FEATURE];

export function serve(agent: AgentModule): void {
  const onMessage = typeof agent.onMessage === "function" ? agent.onMessage : undefined;
  const app = typeof agent.default?.fetch === "function" ? (agent.default as App) : undefined;
  const isRoom = (agent.onOpen ?? agent.onSocketMessage ?? agent.onClose) !== undefined;
  if (onMessage === undefined && app === undefined && !isRoom) {
    throw new TypeError(
      "the agent exports no function onMessage(message, ctx), and no default with fetch(request, ctx)",
    );
  }
  const handle = (handler: Handler): unknown => {
    const ctx = new HandlerContext(handler);
    if (web.socketEvent !== undefined && nodeHeader(handler.message, "http-socket") !== undefined)
      return web.socketEvent(agent, handler.message!, ctx);
    const isRequest = app !== undefined && nodeHeader(handler.message, "http-method") !== undefined;
    if (isRequest && (onMessage === undefined || host.config(REQUESTS_TO_CONFIG) !== "handler"))
      return web.serving!.fetch(app, handler, ctx);
    if (onMessage === undefined) throw new TerminalError(ONLY_REQUESTS);
    return onMessage(handler.message!, ctx);
  };
  const deliver = (bytes: Uint8Array): void => {
    const message = new IncomingMessage(bytes);
    if ((message.flags & FLAG_CANCEL) !== 0) endedByHost(message.correlation);
    else if ((message.flags & FLAG_TIMER) !== 0) fired(message.correlation);
    else if ((message.flags & (FLAG_REPLY | FLAG_FAILURE)) !== 0) answered(message);
    else begin(message, withBody(message, handle));
  };
  host.serve(
    // The server reads the names at deployment.
    Object.assign(deliver, {
      exports: [
        ...Object.keys(agent),
        ...features,
        ...(app ? [APP_FEATURE] : []),
        ...(app && onMessage ? [BOTH_FEATURE] : []),
      ].join(","),
    }),
    finish,
    (request) => {
      if (request === undefined) return agent.exportState && packed(agent.exportState());
      return answer(agent, JSON.parse(host.decode(request)) as { kind: string });
    },
    (bytes) => {
      if (bytes[0] === WITH_INSTRUCTIONS) return importCarried(agent, bytes.subarray(1));
      const { state, timers } = unpacked(bytes);
      withoutTurn(() => {
        agent.importState?.(state);
        agent.importTimers?.(timers);
      });
      return agent.importState !== undefined;
    },
    rejected,
  );
  skipTimerIds(TOP_LEVEL_TIMERS);
  started(agent.migrations);
}

function answer(agent: AgentModule, { kind }: { kind: string }): Uint8Array {
  const migrations = migrationsOf(agent.migrations).map(({ name }) => name);
  if (kind === "describe") return host.encode(JSON.stringify({ migrations }));
  return loadExporting().exportVariables({
    migrations,
    timers: timersText(setTimers()),
    lastTimer: skipTimerIds(),
  });
}

/** Imports a state that the host passes in parts. Returns the report. */
function importCarried(agent: AgentModule, request: Uint8Array): Uint8Array {
  const instructions = JSON.parse(host.decode(request)) as Instructions;
  const { importChecked, importVariables, readWhole, Report } = loadImporting();
  const report = new Report(instructions);
  withoutTurn(() => {
    if (instructions.kind === "variables") {
      const { timers, lastTimer } = importVariables(migrationsOf(agent.migrations), report);
      skipTimerIds(lastTimer);
      agent.importTimers?.(timersFrom(timers));
      return;
    }
    const { state, timers } = unpacked(readWhole());
    importChecked(state, () => agent.importState?.(state), agent.exportState, report);
    agent.importTimers?.(timers);
  });
  return host.encode(JSON.stringify(report));
}

function packed(state: unknown): Uint8Array {
  if (state instanceof Promise) throw new TypeError("exportState must not be async");
  const isBytes = state instanceof Uint8Array;
  const content = isBytes ? state : host.encode(stateText(state));
  // Each timer has the highest id, because earlier runtimes read nothing but a list of timers here.
  const lastId = skipTimerIds();
  const timers = host.encode(timersText(setTimers().map((timer) => ({ ...timer, lastId }))));
  const bytes = new Uint8Array(HEADER_BYTES + timers.length + content.length);
  bytes[0] = isBytes ? AS_BYTES : AS_TEXT;
  new DataView(bytes.buffer).setUint32(1, timers.length, true);
  bytes.set(timers, HEADER_BYTES);
  bytes.set(content, HEADER_BYTES + timers.length);
  return bytes;
}

function unpacked(bytes: Uint8Array): { state: unknown; timers: readonly SetTimer[] } {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const contentAt = HEADER_BYTES + view.getUint32(1, true);
  const content = bytes.subarray(contentAt);
  const text = host.decode(bytes.subarray(HEADER_BYTES, contentAt));
  const timers = timersFrom(text) as (SetTimer & { lastId?: number })[];
  // The message of an old timer may still be in the mailbox. It would fire a new timer with the same id.
  skipTimerIds(timers[0]?.lastId);
  for (const timer of timers) delete timer.lastId;
  return {
    state: bytes[0] === AS_BYTES ? content.slice() : stateFrom(host.decode(content)),
    timers,
  };
}
