/** A subscription that continues after its last message when the connection or the node was lost. */
import type {
  SubscribeMessagesRequest,
  SubscribeMessagesResponse,
} from "../../src/gen/caxton/v1/message.ts";
import { CaxtonError } from "./caxton-error.ts";
import type { Channel, EventStream } from "./channel.ts";

type Request = Partial<SubscribeMessagesRequest>;
type Subscribe = (request: Request) => EventStream<SubscribeMessagesResponse>;

export interface ResumingStream extends EventStream<SubscribeMessagesResponse> {
  /** True from an interruption until a node has started the stream again. */
  readonly isInterrupted: boolean;
}

/**
 * Subscribes to messages, and subscribes again when the stream is interrupted. The stream fails if the interruption
 * lasts longer than the channel's default timeout.
 */
export function resuming(channel: Channel, subscribe: Subscribe, request: Request): ResumingStream {
  let resumeToken = "";
  const last: Last = {
    resumeToken: request.resumeToken ?? "",
    isInterrupted: false,
    isClosed: false,
  };
  const opened = open(channel, subscribe, request).then((events) => {
    ({ resumeToken } = events);
    last.events = events;
    if (last.isClosed) events.close();
  });
  // Prevents an unhandled rejection if the caller does not await `opened`.
  opened.catch(() => undefined);
  // Concurrent loops share one generator, because each would resume on its own. A loop after a failure resumes.
  let shared: Shared | undefined;
  return {
    opened,
    get resumeToken() {
      return resumeToken;
    },
    get isInterrupted() {
      return last.isInterrupted && !last.isClosed;
    },
    close: () => {
      last.isClosed = true;
      last.events?.close();
    },
    async *[Symbol.asyncIterator]() {
      await opened;
      const own = (shared ??= { events: follow(channel, subscribe, request, last) });
      try {
        yield* own.events;
      } catch (error) {
        own.failure = { error };
      } finally {
        if (shared === own) shared = undefined;
      }
      if (own.failure !== undefined) throw own.failure.error;
    },
  };
}

interface Shared {
  readonly events: AsyncGenerator<SubscribeMessagesResponse>;
  /** A generator throws in one loop only, and ends in the others. */
  failure?: { readonly error: unknown };
}

/** The newest stream of a subscription. */
interface Last {
  events?: EventStream<SubscribeMessagesResponse>;
  /** Token after the last message that a loop has read. */
  resumeToken: string;
  isInterrupted: boolean;
  isClosed: boolean;
}

/** Subscribes until a node has started the stream. */
async function open(
  channel: Channel,
  subscribe: Subscribe,
  request: Request,
): Promise<EventStream<SubscribeMessagesResponse>> {
  const endMs = Date.now() + channel.timeoutMs;
  for (let attempt = 1; ; attempt++) {
    const events = subscribe(request);
    try {
      await events.opened;
      return events;
    } catch (error) {
      if (!(await channel.mayRepeat(error, attempt, endMs))) throw error;
    }
  }
}

function isRefusedToken(error: unknown): boolean {
  return error instanceof CaxtonError && error.status === "UNAUTHENTICATED";
}

async function* follow(
  channel: Channel,
  subscribe: Subscribe,
  request: Request,
  last: Last,
): AsyncGenerator<SubscribeMessagesResponse> {
  let events = last.events!;
  let attempt = 0;
  let endMs = Infinity;
  for (;;) {
    let openedMs = Infinity;
    events.opened.then(
      () => {
        openedMs = Date.now();
        last.isInterrupted = false;
      },
      () => undefined,
    );
    try {
      for await (const event of events) {
        [attempt, endMs] = [0, Infinity];
        if (event.resumeToken !== "") last.resumeToken = event.resumeToken;
        yield event;
      }
      return;
    } catch (error) {
      if (last.isClosed) return;
      last.isInterrupted = true;
      // A stream that was open for so long had recovered from the last interruption.
      if (Date.now() - openedMs >= channel.timeoutMs) [attempt, endMs] = [0, Infinity];
      // Time in which the stream was open is not part of the interruption.
      if (openedMs !== Infinity) endMs += Date.now() - openedMs;
      if (endMs === Infinity) endMs = Date.now() + channel.timeoutMs;
      const resumeToken = (last.resumeToken ||= events.resumeToken);
      // Fails if there is no token, because a new subscription would miss messages.
      if (resumeToken === "") throw error;
      // A node ends a stream when its token expires. If the next token is refused too, the stream does not open.
      const isRenewable = openedMs !== Infinity && channel.renewsToken && isRefusedToken(error);
      if (!isRenewable && !(await channel.mayRepeat(error, ++attempt, endMs))) throw error;
      events = last.events = subscribe({ ...request, resumeToken });
    }
  }
}
