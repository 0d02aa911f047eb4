/** Puts the methods of a service behind the pipeline, each with its access rule. Protocols get only guarded methods. */
import type { ServiceDefinition } from "@grpc/grpc-js";
import type { Permission } from "../../base/access/permissions.ts";
import { ensureError } from "../../base/errors.ts";
import type { Rights } from "../auth/rights.ts";
import { type Resource, SERVER } from "../auth/scope.ts";
import type { Access } from "../pipeline.ts";
import type { ApiContext, IncomingCall } from "../request.ts";
import type {
  GuardedName,
  Methods,
  OpenStream,
  RequestOf,
  ResponseOf,
  StreamMethod,
  StreamSink,
  UnaryMethod,
} from "./method.ts";

export interface AccessRule<Q, A> extends Pick<
  Access,
  "kind" | "isPartEnough" | "shownAs" | "repairs"
> {
  /** `none` lets every admitted caller in. */
  readonly permission: Permission | "none" | ((request: Q) => Permission);
  /**
   * Returns the resource, or a promise if it has to be looked up or parsed. If the promise rejects, only a caller with the
   * permission for everything runs the method. The others get that error.
   */
  readonly on: (request: Q, api: ApiContext) => Resource | Promise<Resource>;
  /** Returns a resource for which the caller also needs the permission `contents.read`. */
  readonly reads?: (request: Q) => Resource;
  /** Describes the request for the audit log. */
  readonly detail?: (request: Q) => string;
  /** Returns the part of an answer that the caller may see. For an event of a stream, undefined leaves it out. */
  readonly filter?: (answer: A, rights: Rights, request: Q) => A | undefined;
}

/** The rules for all methods of a generated service definition. */
export type AccessRules<D> = {
  readonly [Name in GuardedName<D>]: AccessRule<RequestOf<D[Name]>, ResponseOf<D[Name]>>;
};

export type GuardedUnary<Q, A> = (request: Q, call: IncomingCall) => Promise<A>;

/** Resolves when the stream is allowed. The returned function starts it. */
export type GuardedStream<Q, A> = (
  request: Q,
  call: IncomingCall,
) => Promise<(reader: StreamSink<A>) => OpenStream<A>>;

export type GuardedMethods<D> = {
  readonly [Name in GuardedName<D>]: D[Name] extends { responseStream: true }
    ? GuardedStream<RequestOf<D[Name]>, ResponseOf<D[Name]>>
    : GuardedUnary<RequestOf<D[Name]>, ResponseOf<D[Name]>>;
};

export function guard<D extends ServiceDefinition>(
  api: ApiContext,
  definition: D,
  methods: Methods<D>,
  rules: AccessRules<D>,
): GuardedMethods<D> {
  const guarded = Object.entries(methods).map(([name, unguarded]) => {
    const rule = rules[name as GuardedName<D>] as AccessRule<unknown, unknown>;
    const method = definition[name]!.responseStream
      ? guardStream(api, rule, unguarded as StreamMethod<unknown, unknown>)
      : guardUnary(api, rule, unguarded as UnaryMethod<unknown, unknown>);
    return [name, method];
  });
  return Object.fromEntries(guarded) as GuardedMethods<D>;
}

function guardUnary<Q, A>(
  api: ApiContext,
  rule: AccessRule<Q, A>,
  method: UnaryMethod<Q, A>,
): GuardedUnary<Q, A> {
  const { filter } = rule;
  return (request, call) => {
    const answering = passing(api, rule, request, call, () => method(request, call));
    if (filter === undefined) return answering;
    return answering.then((answer) => filter(answer, api.gate.rightsOf(call.caller), request)!);
  };
}

function guardStream<Q, A>(
  api: ApiContext,
  rule: AccessRule<Q, A>,
  method: StreamMethod<Q, A>,
): GuardedStream<Q, A> {
  return async (request, call) => {
    const access = await passing(api, rule, request, call, (allowed) => Promise.resolve(allowed));
    const shown = (answer: A): A | undefined =>
      rule.filter ? rule.filter(answer, api.gate.rightsOf(call.caller), request) : answer;
    return (reader) => {
      const write = (answer: A, sent: () => void): void => {
        const visible = shown(answer);
        if (visible === undefined) sent();
        else reader.write(visible, sent);
      };
      const stream = method(request, { write, ended: (error) => reader.ended(error) }, call);
      const earlier = stream.earlier.flatMap((answer) => shown(answer) ?? []);
      const { leave } = stream;
      if (leave === undefined) return { ...stream, earlier };
      const unwatch = api.pipeline.watch(access, call, (error) => {
        reader.ended(error);
        leave();
      });
      const leaveWatched = (): void => {
        unwatch();
        leave();
      };
      return { ...stream, earlier, leave: leaveWatched };
    };
  };
}

/** Passes a request through the pipeline, in the same step unless the rule has to look up its resource. */
function passing<Q, A, T>(
  api: ApiContext,
  rule: AccessRule<Q, A>,
  request: Q,
  call: IncomingCall,
  work: (access: Access) => Promise<T>,
): Promise<T> {
  const { kind, isPartEnough, shownAs, repairs } = rule;
  const needed = typeof rule.permission === "function" ? rule.permission(request) : rule.permission;
  const permission = needed === "none" ? undefined : needed;
  const detail = rule.detail?.(request);
  const run = (resource: Resource): Promise<T> => {
    const access = { kind, permission, resource, isPartEnough, shownAs, repairs, detail };
    const { reads } = rule;
    if (reads === undefined) return api.pipeline.run(access, call, () => work(access));
    const reading: Access = { kind: "read", permission: "contents.read", resource: reads(request) };
    return api.pipeline.run(access, call, () =>
      api.pipeline.run(reading, call, () => work(access)),
    );
  };
  const resource = rule.on(request, api);
  if (!(resource instanceof Promise)) return run(resource);
  return resource.then(run, (error: unknown) => {
    if (permission === undefined || api.gate.rightsOf(call.caller).allows(permission, SERVER)) {
      return run(SERVER);
    }
    const access = { kind, permission, resource: SERVER, isPartEnough: true, detail };
    return api.pipeline.run(access, call, () => Promise.reject(ensureError(error)));
  });
}
