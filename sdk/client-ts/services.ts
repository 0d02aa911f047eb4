/** Creates a function for each method of a gRPC service, from the generated definition of the service. */
import type { ServiceDefinition } from "@grpc/grpc-js";
import type { Channel, EventStream, Method } from "./channel.ts";

export interface CallOptions {
  /** Timeout of the call, including its retries. */
  readonly timeoutMs?: number;
}

type Request<M> = M extends { requestDeserialize: (bytes: Buffer) => infer Q } ? Q : never;
type Answer<M> = M extends { responseDeserialize: (bytes: Buffer) => infer A } ? A : never;

type Call<M> = M extends { responseStream: true }
  ? (request: Partial<Request<M>>) => EventStream<Answer<M>>
  : (request: Partial<Request<M>>, options?: CallOptions) => Promise<Answer<M>>;

/** The functions for the methods of a service. Omitted fields of a request get their default values. */
export type Calls<D> = {
  readonly [Name in keyof D as D[Name] extends { requestStream: true } ? never : Name]: Call<
    D[Name]
  >;
};

/** Names of methods that have the same effect when they are called twice as when they are called once. */
const REPEATABLE =
  /^(get|list|trace|cancel|deploy|suspend|resume|rollBack|pin|unpin)[A-Z]|Rollout$|^setFlag$/;

export function callsOf<D extends ServiceDefinition>(channel: Channel, definition: D): Calls<D> {
  const offered = Object.entries(definition).filter(([, method]) => !method.requestStream);
  const calls = offered.map(([name, method]) => [
    name,
    method.responseStream ? streamCall(channel, method) : unaryCall(channel, method, name),
  ]);
  return Object.fromEntries(calls) as Calls<D>;
}

function streamCall<Q, E>(channel: Channel, method: Method<Q, E>) {
  return (request: Partial<Q>) => channel.stream(method, request);
}

function unaryCall<Q, A>(channel: Channel, method: Method<Q, A>, name: string) {
  const repeatable = REPEATABLE.test(name);
  return (request: Partial<Q>, { timeoutMs = channel.timeoutMs }: CallOptions = {}) =>
    channel.call(method, { timeoutMs, repeatable, request });
}
