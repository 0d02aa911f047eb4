/** Asks the actor of a route, and makes a response of its reply or of the stream that it writes or names. */
import {
  type Message,
  RESUME_HEADER,
  STOP_HEADER,
  STREAM_MS_HEADER,
} from "../../actors/message/index.ts";
import { requestIdOf } from "../../actors/partition/index.ts";
import { streamMsOf } from "../../actors/agent/index.ts";
import { supports } from "../../base/cluster-version.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { STREAM_HEADERS } from "../http/server-sent-events.ts";
import type { ApiContext } from "../request.ts";
import { clusterVersionOf } from "../service/granting.ts";
import { isOpen, type RouteCall } from "./admit-to-route.ts";
import type { RouteTarget } from "./find-route.ts";
import { LargeBodies, partHeaderOf } from "./large-bodies.ts";
import { RequestCounts } from "./request-counts.ts";
import { type AgentAnswer, answerOf, headOf } from "./response-head.ts";
import type { StreamedAnswer } from "./send-stream.ts";
import { newStream, parseResponseOffset, type ResponseOffset } from "./stream-id.ts";
import { type StreamHead, StreamReader } from "./stream-reader.ts";

/** Longest time for which an unanswered request counts. */
const COUNTED_MS_MAX = 86_400_000;
const NO_CONTENT: AgentAnswer = { status: 204, headers: {}, body: new Uint8Array() };
/** Matches the header `accept` of a client that takes only server-sent events. */
const ONLY_EVENTS = /^text\/event-stream\s*(;[^,]*)?$/i;

const LATE_HINT =
  "The agent still gets the request. If it waits behind a response that streams, set 'reentrant: true' in the manifest. Otherwise raise timeoutMs of the route.";

/** One request, from its admission to the end of its response. */
interface Exchange extends RouteCall {
  readonly target: RouteTarget;
  /** Has no large body any more when the actor is asked. */
  message: RouteCall["message"];
  reader: StreamReader | undefined;
  asking: Promise<Message> | undefined;
  /** Called when the client has its response, or has failed. */
  close(): void;
  isClosed: boolean;
}

export class RouteAsker {
  readonly #api: ApiContext;
  readonly #counts = new RequestCounts();
  readonly bodies: LargeBodies;
  /** Never becomes false again. */
  #hasStreams = false;

  constructor(api: ApiContext) {
    this.#api = api;
    this.bodies = new LargeBodies(api);
  }

  /** Resolves with the reply to a request that can't be answered with a stream. */
  async ask(target: RouteTarget, call: RouteCall): Promise<Message> {
    const [reply, exchange] = await this.#run(target, call, (each) => this.#ask(each));
    exchange.close();
    return reply;
  }

  async answer(target: RouteTarget, call: RouteCall): Promise<AgentAnswer | StreamedAnswer> {
    const [answer, exchange] = await this.#run(target, call, (each) => this.#answer(each));
    if ("body" in answer) exchange.close();
    return answer;
  }

  /** Runs work within the caller's rights and the route's limits. The caller closes the exchange. */
  async #run<A>(
    target: RouteTarget,
    routeCall: RouteCall,
    work: (exchange: Exchange) => Promise<A>,
  ): Promise<[A, Exchange]> {
    const { pipeline, openCalls } = this.#api;
    const { agent, route } = target;
    // Strangers beyond requestsMax must not use up the agent's rate.
    if (isOpen(route)) this.#counts.check(target);
    let release: (() => void) | undefined;
    const close = (): void => {
      exchange.isClosed = true;
      exchange.reader?.close();
      void (exchange.asking ?? Promise.resolve()).then(release, release);
    };
    const exchange: Exchange = {
      ...routeCall,
      target,
      reader: undefined,
      asking: undefined,
      close,
      isClosed: false,
    };
    try {
      return await pipeline.run(routeCall.access, routeCall.call, async () => {
        release = this.#counts.take(target);
        const answer = await this.bodies.send(target, routeCall.message, (message) => {
          exchange.message = message;
          return openCalls.untilStopped(withTimeout(route.timeoutMs, work(exchange)));
        });
        if (answer !== undefined) return [answer, exchange];
        this.#api.kernel.releases.countTimeout(exchange.message.receiver);
        throw new CaxtonError(
          "ASK_TIMEOUT",
          `${agent} did not reply within ${route.timeoutMs} ms.`,
          { hint: LATE_HINT },
        );
      });
    } catch (error) {
      close();
      throw error;
    }
  }

  #ask(exchange: Exchange, stream?: string): Promise<Message> {
    const { message, target } = exchange;
    const offer = stream !== undefined && {
      replyWith: stream,
      headers: {
        ...message.headers,
        ...partHeaderOf(this.#api, target.agent),
        [STREAM_MS_HEADER]: String(streamMsOf(target.route)),
        ...(target.route.endsWithCaller === true && { [STOP_HEADER]: "yes" }),
      },
    };
    const asked = this.#api.kernel.messages.ask({
      ...message,
      ...offer,
      id: requestIdOf(message),
      timeoutMs: COUNTED_MS_MAX,
    });
    return (exchange.asking = asked.then(({ reply }) => reply));
  }

  async #answer(exchange: Exchange): Promise<AgentAnswer | StreamedAnswer> {
    const { target, message } = exchange;
    this.#hasStreams ||= supports(clusterVersionOf(this.#api), "streams");
    if (!this.#hasStreams || !target.isDurable) return answerOf(await this.#ask(exchange), target);
    const seen = parseResponseOffset(message.headers?.["last-event-id"]);
    const accept = message.headers?.["accept"] ?? "";
    try {
      if (seen !== undefined) return await this.#resume(exchange, seen);
    } catch (error) {
      // An EventSource gives up after an error status, although its agent may have further events.
      const isOver =
        isUnknownStream(error) ||
        hasCode(error, "STREAM_EXPIRED") ||
        (hasCode(error, "AGENT_FAILED") && exchange.reader?.isInterrupted === true);
      if (!isOver || !isEventSource(message.headers?.["http-method"], accept)) throw error;
      exchange.reader?.close();
    }
    const from = newStream(await this.#api.kernel.outputs.position(message.receiver));
    const reader = this.#read(exchange, from, ONLY_EVENTS.test(accept));
    const asking = this.#ask(exchange, from.stream);
    reader.watch(asking);
    const head = await reader.head();
    if (head !== undefined) {
      const answer = streamedAnswer(exchange, head);
      const done = (): void => {
        answer.done();
        if (!reader.isComplete) this.#stop(message.receiver, head);
      };
      return { ...answer, done };
    }
    const reply = await asking;
    const named = reply.headers[RESUME_HEADER];
    return named === undefined ? answerOf(reply, target) : this.#resumeNamed(exchange, named);
  }

  /** Tells a handler that waits for it that its caller has left. If this fails, `streamMs` ends the stream. */
  #stop(receiver: string, { headers }: StreamHead): void {
    const id = headers[STOP_HEADER]?.split("/").at(-1);
    if (id === undefined) return;
    // With a client name, the event leaves no dead letter if the handler has ended.
    const event = { receiver, id, client: "node", settlesEvent: true, content: new Uint8Array() };
    this.#api.kernel.messages.send(event).catch(() => undefined);
  }

  /** Answers with the stream that the agent has named. Agents keep ids for longer than the log keeps streams. */
  async #resumeNamed(exchange: Exchange, id: string): Promise<AgentAnswer | StreamedAnswer> {
    const from = parseResponseOffset(id);
    if (from === undefined) {
      throw new CaxtonError(
        "AGENT_FAILED",
        "The agent has resumed something that is no stream's id.",
      );
    }
    return this.#resume(exchange, from).catch((error: unknown) => {
      if (isUnknownStream(error)) return NO_CONTENT;
      throw error;
    });
  }

  /** Answers from the log, without a turn. The status 204 tells an EventSource not to connect again. */
  async #resume(exchange: Exchange, from: ResponseOffset): Promise<AgentAnswer | StreamedAnswer> {
    const reader = this.#read(exchange, from, false);
    const head = await reader.head();
    if (head === undefined || (from.bytes > 0 && (await reader.isAtEnd()))) return NO_CONTENT;
    // The cookies were for the first reader, and the agent may let another user read along.
    const headers = Object.entries(head.headers).filter(([name]) => !/^set-cookie$/i.test(name));
    return streamedAnswer(exchange, { ...head, headers: Object.fromEntries(headers) });
  }

  #read(exchange: Exchange, from: ResponseOffset, takesBareEvents: boolean): StreamReader {
    if (exchange.isClosed) throw new CaxtonError("ASK_TIMEOUT");
    const { kernel, config } = this.#api;
    return (exchange.reader = new StreamReader({
      from,
      takesBareEvents,
      outputs: kernel.outputs,
      actor: exchange.message.receiver,
      bytesMax: config.current.limits.subscriberBytesMax,
    }));
  }
}

/** Whether a request looks like that of an EventSource. Other clients of routes can handle an error status. */
export function isEventSource(method: string | undefined, accept = ""): boolean {
  return method === "GET" && ONLY_EVENTS.test(accept);
}

/** Whether the log lacks a stream. An id from before a restore of the data is invalid. */
function isUnknownStream(error: unknown): boolean {
  return hasCode(error, "RESUME_TOKEN_EXPIRED") || hasCode(error, "INVALID_ARGUMENT");
}

function streamedAnswer(exchange: Exchange, head: StreamHead): StreamedAnswer {
  const { target, access, call } = exchange;
  const reader = exchange.reader!;
  const { [STOP_HEADER]: _, ...given } = head.headers;
  const { status, headers } = headOf({ contentType: head.contentType, headers: given }, target);
  const id = reader.isResumable && { "caxton-stream": reader.from.stream };
  return {
    status,
    reader,
    access,
    call,
    headers: { ...STREAM_HEADERS, ...headers, ...id },
    streamMs: streamMsOf(target.route),
    done: () => exchange.close(),
  };
}
