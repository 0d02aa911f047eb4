/** Implements the context object that each handler gets with its message. */
import type {
  AskOptions,
  Content,
  Context,
  Log,
  Message,
  MessageOptions,
  OutsideEvent,
  Sockets,
  State,
  TaskOptions,
  WaitOptions,
} from "caxton";
import { plainAddress } from "./address.ts";
import { controllerOf, isShielded, refusalFor, runShielded } from "./cancellation.ts";
import { bytesOf, draftOf } from "./draft.ts";
import { CANCEL_HEADER, INFORM, REQUEST } from "../../../src/actors/message/envelope-codes.ts";
import { SOCKET_KEY_PREFIX } from "../../../src/actors/message/socket-headers.ts";
import {
  ask,
  delayOf,
  PART,
  reply,
  requireAlive,
  requireUnanswered,
  respond,
  SHIELDED,
  write,
} from "./handlers.ts";
import type { Handler } from "./handlers.ts";
import { EventPromise } from "./events.ts";
import { host } from "./host.ts";
import { log } from "./log.ts";
import { nodeHeader, streamIdOf, web } from "./requests.ts";
import { runTask } from "./tasks.ts";
import { sleep } from "./waits.ts";
import { wellFormed } from "./well-formed.ts";

const ASK_TIMEOUT_DEFAULT_MS = 30_000;
const OUTCOME_NAME = /^[A-Za-z0-9][\w.-]{0,62}$/;

interface PipedBody {
  piped(client: { readonly handler: Handler; write(text: string): void }): Promise<string>;
}

class HandlerState implements State {
  private readonly handler: Handler;

  constructor(handler: Handler) {
    this.handler = handler;
  }

  get(key: string): Uint8Array | undefined {
    return host.stateGet(wellFormed(key, "the key"));
  }

  getText(key: string): string | undefined {
    const bytes = this.get(key);
    return bytes && host.decode(bytes);
  }

  getJson<T>(key: string): T | undefined {
    const bytes = this.get(key);
    return bytes && (JSON.parse(host.decode(bytes)) as T);
  }

  put(key: string, value: Content): void {
    requireAlive(this.handler);
    host.statePut(wellFormed(key, "the key"), bytesOf(value));
  }

  delete(key: string): void {
    requireAlive(this.handler);
    host.stateDelete(wellFormed(key, "the key"));
  }

  list(prefix = ""): string[] {
    return stateKeys(wellFormed(prefix, "the prefix")).filter(
      (key) => !key.startsWith(SOCKET_KEY_PREFIX),
    );
  }
}

export function stateKeys(prefix: string): string[] {
  const list = host.stateList(prefix);
  const keys: string[] = [];
  for (let at = 0; at < list.length;) {
    const end = at + 2 + (list[at]! | (list[at + 1]! << 8));
    keys.push(host.decode(list.subarray(at + 2, end)));
    at = end;
  }
  return keys;
}

/** Adds the headers by which the node knows how an ask takes part in cancellations. */
function withCancelHeaders(options: AskOptions | undefined): AskOptions | undefined {
  if (options?.cancel !== true && !isShielded()) return options;
  const headers = {
    ...options?.headers,
    ...(isShielded() && SHIELDED.headers),
    ...(options?.cancel === true && { [CANCEL_HEADER]: "yes" }),
  };
  return { ...options, headers };
}

export class HandlerContext implements Context {
  readonly log: Log = log;
  /** Defined by web/sockets.ts, in programs that name it. */
  declare readonly sockets: Sockets;
  private readonly handler: Handler;
  private ownState: State | undefined = undefined;

  constructor(handler: Handler) {
    this.handler = handler;
  }

  /**
   * The actor's key-value state. The object is created at the first access, because many handlers do not use the state.
   */
  get state(): State {
    return (this.ownState ??= new HandlerState(this.handler));
  }

  get self(): string {
    return plainAddress(host.self());
  }

  get namespace(): string {
    return host.self().split("/")[0]!;
  }

  get agent(): string {
    return host.self().split("/")[1]!;
  }

  get key(): string {
    return this.self.split("/").slice(2).join("/");
  }

  get user(): string | undefined {
    return nodeHeader(this.handler.message, "http-user");
  }

  get signal(): AbortSignal {
    return controllerOf(this.handler).signal;
  }

  get streamId(): string | undefined {
    return streamIdOf(this.handler.message);
  }

  resume(streamId: string): Response {
    if (typeof streamId !== "string" || streamId === "")
      throw new TypeError("resume() needs the ctx.streamId of an earlier request");
    if (web.serving === undefined)
      throw new TypeError("A program that resumes streams has to name Response somewhere");
    return web.serving.resume(this.handler, streamId);
  }

  send(to: string, content: Content, options?: MessageOptions): void {
    requireAlive(this.handler);
    wellFormed(to, "the receiver");
    const draft = draftOf(content, INFORM, options);
    host.send(to, draft.codes, draft.content, draft.extensions);
  }

  ask(to: string, content: Content, options?: AskOptions): Promise<Message> {
    const given: unknown = options?.timeoutMs;
    const timeoutMs = Number(given ?? ASK_TIMEOUT_DEFAULT_MS);
    // A timeout that is not a number counts as 0, as in setTimeout.
    requireAlive(this.handler);
    wellFormed(to, "the receiver");
    const signal = options?.signal;
    if (signal?.aborted === true) return Promise.reject(signal.reason as Error);
    const refusal = refusalFor(this.handler);
    if (refusal !== undefined) return Promise.reject(refusal);
    const draft = draftOf(content, REQUEST, withCancelHeaders(options));
    return ask(this.handler, to, draft, timeoutMs || 0, signal).reply;
  }

  task(queue: string, input?: Content, options: TaskOptions = {}): Promise<Message> {
    requireAlive(this.handler);
    if (typeof queue !== "string") throw new TypeError("task() needs the name of a queue");
    wellFormed(queue, "the queue");
    const { signal } = options;
    const refusal = signal?.aborted === true ? (signal.reason as Error) : refusalFor(this.handler);
    if (refusal !== undefined) return Promise.reject(refusal);
    return runTask(this.handler, queue, input === undefined ? "" : input, options);
  }

  event(name: string, options: WaitOptions & { readonly timeoutMs: number }): OutsideEvent {
    // A timeout that is not a number counts as 0, as in setTimeout.
    const timeoutMs = options.timeoutMs || 0;
    requireAlive(this.handler);
    const refusal = refusalFor(this.handler);
    if (refusal !== undefined) throw refusal;
    const draft = draftOf("", REQUEST, withCancelHeaders(undefined));
    const to = `caxton/event/${name}`;
    const { number, reply } = ask(this.handler, to, draft, timeoutMs, options.signal);
    return { path: host.eventPath(number), message: EventPromise.of(this.handler, number, reply) };
  }

  sleep(ms: number, options?: WaitOptions): Promise<void> {
    requireAlive(this.handler);
    return sleep(this.handler, delayOf(ms), options?.signal);
  }

  shield<T>(code: () => T): T {
    return runShielded(code);
  }

  write(content: Content): void {
    this.requireNoResponse("write");
    write(this.handler, draftOf(content, INFORM, { performative: PART }));
  }

  pipe(response: Response): Promise<string> {
    // Responses are defined in web/fetch.ts, which is only in programs that need it.
    return (response as unknown as PipedBody).piped({
      handler: this.handler,
      write: (text) => this.write(text),
    });
  }

  reply(content: Content, options?: MessageOptions): void {
    this.requireNoResponse("reply");
    const isResponse = respond(this.handler, content);
    if (!isResponse) reply(this.handler, draftOf(content, INFORM, options));
    const status = isResponse ? (content as Response).status : options?.headers?.["http-status"];
    if (status !== undefined) this.handler.earlyStatus = Number(status);
  }

  private requireNoResponse(call: "reply" | "write"): void {
    requireAlive(this.handler);
    requireUnanswered(this.handler, call);
    if (this.handler.sending !== undefined)
      throw new Error(`${call}() was called while the handler sends a Response`);
  }

  emit(topic: string, content: Content): void {
    requireAlive(this.handler);
    host.emit(wellFormed(topic, "the topic"), bytesOf(content));
  }

  config(name: string): string | undefined {
    return host.config(name);
  }

  flag(name: string): boolean {
    return host.flag(name) === 1;
  }

  variant(flag: string): string | undefined {
    return host.config(`caxton.variant.${flag}`);
  }

  outcome(name: string): void {
    if (!OUTCOME_NAME.test(name)) {
      throw new TypeError(`The outcome "${name}" must be 1 to 63 of A-Z, a-z, 0-9, _, - and dots.`);
    }
    this.emit(`caxton.outcome.${name}`, "");
  }

  destroy(): void {
    requireAlive(this.handler);
    host.destroy();
  }

  now(): number {
    return host.now();
  }
}
