/**
 * The one way into the node. A call of any protocol is authenticated (`admit`) before its request is read. Then `run` or
 * `open` authorizes it, limits it, runs it and audits it. A call that the node forwards to another node has passed here first.
 *
 * Owns the open streams.
 * 1. An allowed message reaches the kernel in the same step, so messages keep their order.
 * 2. A refusal or a change is in the audit log before it is answered.
 * 3. A caller that loses a permission gets no more answers that need it: its streams end, and a reply is withheld.
 * 4. An error leaves only as the caller may see it (see Sight).
 */
import type { Permission } from "../base/access/permissions.ts";
import { afterEffect, asCaxtonError, CaxtonError, ERRORS } from "../base/errors.ts";
import type { AccessKind, Audit, AuditedAccess, CallOrigin } from "./audit/port.ts";
import type { Caller } from "./auth/caller.ts";
import type { Gate } from "./auth/gate.ts";
import type { Credentials } from "./auth/logins.ts";
import type { Grant } from "./auth/rights.ts";
import { type Resource, resourceAt, SERVER } from "./auth/scope.ts";
import type { MessageRates } from "./message-rates.ts";
import { publicError, Sight } from "./sight.ts";

/** The action of a call, and its resource. */
export interface Access {
  readonly kind: AccessKind;
  /** Undefined if every admitted caller may do this. */
  readonly permission: Permission | undefined;
  readonly resource: Resource;
  /** True if the permission for a part of the resource is enough. The answer must then be filtered. */
  readonly isPartEnough?: boolean | undefined;
  /** Words for the resource in a refusal, if the request does not name it and the caller must not learn it. */
  readonly shownAs?: string | undefined;
  /** True for a message that only an actor which waits for it accepts, and for a cancellation. No rate counts it, or forged ones would use the rates up. */
  readonly isUnmetered?: boolean | undefined;
  /** See AuditedAccess. */
  readonly detail?: string | undefined;
  readonly repairs?: boolean | undefined;
}

export interface AdmittedCall {
  readonly caller: Caller;
  readonly origin: CallOrigin;
}

/** A call on its way through the pipeline. `enter` sets the grant that allows it, and the version of the gate at that time. */
export interface Passage extends AdmittedCall {
  readonly access: Access;
  grant: Grant | undefined;
  version: number;
}

interface WatchedStream {
  readonly access: Access;
  readonly call: AdmittedCall;
  end(error: CaxtonError): void;
}

/** The access of a call that only needs a caller whom the gate admits. */
export const LOGIN: Access = { kind: "read", permission: undefined, resource: SERVER };

export class Pipeline {
  readonly gate: Gate;
  /** Set when the kernel runs, which is before the first message. */
  rates: MessageRates | undefined;
  readonly #audit: Audit;
  readonly #streams = new Set<WatchedStream>();

  constructor(gate: Gate, audit: Audit) {
    this.gate = gate;
    this.#audit = audit;
    gate.onCheck(() => this.#endRefusedStreams());
  }

  /** Returns the caller, in the same step if the gate knows its credentials. A refusal is always a rejected promise. */
  admit(credentials: Credentials, origin: CallOrigin): Caller | Promise<Caller> {
    const refuse = (error: unknown): Promise<never> => this.turnAway(origin, error);
    try {
      const caller = this.gate.admit(credentials);
      return caller instanceof Promise ? caller.catch(refuse) : caller;
    } catch (error) {
      return refuse(error);
    }
  }

  /** Like `refuse`, for a call that has no caller yet. */
  turnAway(origin: CallOrigin, thrown: unknown): Promise<never> {
    // Only the first sentence, which says why. The others can have the time, so repeats would not be counted as such.
    const [detail] = asCaxtonError(thrown).message.split(". ");
    return this.refuse({ ...LOGIN, detail }, { origin }, thrown);
  }

  /** Runs `work` if the caller may, and resolves with its answer. */
  async run<A>(access: Access, call: AdmittedCall, work: () => Promise<A>): Promise<A> {
    const { caller, origin } = call;
    const passage: Passage = { access, caller, origin, grant: undefined, version: 0 };
    const isChange = access.kind === "change";
    try {
      this.enter(passage);
      if (!isChange) {
        const answer = await work();
        this.leave(passage);
        return answer;
      }
    } catch (thrown) {
      return this.fail(passage, thrown);
    }
    return this.#change(passage, work);
  }

  /** The first step of `run`, which batches take themselves: throws unless the work may begin. `leave` or `fail` must follow. */
  enter(passage: Passage): void {
    const { access, caller } = passage;
    passage.version = this.gate.version;
    passage.grant = this.#authorize(access, caller);
    this.#limit(access, caller);
  }

  /**
   * Like `enter`, for `count` messages to any actors of the agent of `access`. Returns undefined, and counts nothing, if each message
   * must enter by itself. While the gate has the returned version, the messages need no `leave`.
   */
  enterAll(
    { permission, resource: { namespace, agent } }: Access,
    caller: Caller,
    count: number,
  ): Pick<Passage, "grant" | "version"> | undefined {
    const resource = { namespace, agent };
    const grant = this.gate.rightsOf(caller).grantFor(permission!, resource);
    if (grant === undefined || this.#audit.includesMessages) return undefined;
    const isLimited = this.rates?.takeIfUnlimited(caller, resource, count) === false;
    return isLimited ? undefined : { grant, version: this.gate.version };
  }

  /** Called when the work has succeeded. Throws if the caller may no longer get the answer, and then `fail` must follow. */
  leave(passage: Passage): void {
    const { access, caller, grant, version } = passage;
    try {
      if (this.gate.version !== version) this.#authorize(access, caller);
    } catch (error) {
      // A revoked token has no rights, but its name may still have the permission. So the error names the revocation.
      const lapse = this.gate.refusalOf(caller);
      const text = lapse && `${lapse.message} The answer is withheld.`;
      throw afterEffect(text === undefined ? error : new CaxtonError("PERMISSION_DENIED", text));
    }
    this.#audit.allowed(auditedOf(access, passage, grant), "OK");
  }

  /** Audits a failure, and then rejects with what the caller may see of it. */
  async fail(passage: Passage, thrown: unknown): Promise<never> {
    const audited = auditedOf(passage.access, passage, passage.grant);
    const error = asCaxtonError(thrown);
    // The audit log has the excess of a rate as a failed message, not as a refusal: a flood must not cause durable writes.
    if (isRefusal(error)) await this.#audit.refused(audited, error.code);
    else this.#audit.allowed(audited, error.code);
    throw this.#isPublic(passage) ? publicError(error) : this.shown(passage.access, passage, error);
  }

  /** Returns what a caller with a grant may see of an error. `run` applies it, and a stream does when it ends. */
  shown(access: Access, call: AdmittedCall, error: CaxtonError): CaxtonError {
    return this.sightOf(access, call).error(access.resource, error, isSending(access));
  }

  /** Returns the caller's view of contents, for the answers of an allowed call. */
  sightOf(access: Access, call: AdmittedCall): Sight {
    const disclosed = (namespace: string | undefined, grant: Grant | undefined): void => {
      const isTarget = namespace === access.resource.namespace;
      // The call's own record says it already.
      if (isTarget && (access.kind === "change" || access.permission === "contents.read")) return;
      const resource = isTarget ? access.resource : { namespace };
      const read = {
        kind: "read",
        permission: "contents.read",
        resource,
        detail: "contents",
      } as const;
      this.#audit.allowed(auditedOf(read, call, grant), "OK");
    };
    return new Sight({ rights: () => this.gate.rightsOf(call.caller), disclosed });
  }

  /**
   * Passes a message that can wait and has no answer: a send or a topic message over NATS. Returns 0 if it may go on now, and
   * otherwise the time until a rate allows it. Throws a refusal, which the caller gives to `refuse`.
   */
  pass(access: Access, call: AdmittedCall): number {
    try {
      const grant = this.#authorize(access, call.caller);
      this.#limit(access, call.caller);
      this.#audit.allowed(auditedOf(access, call, grant), "OK");
      return 0;
    } catch (error) {
      const { retryAfterMs } = asCaxtonError(error);
      if (retryAfterMs === undefined) throw error;
      return Math.max(1, retryAfterMs);
    }
  }

  /**
   * Calls `end` when the caller of a stream, which `run` has allowed, may no longer read it. Returns the function to call when the
   * stream has ended.
   */
  watch(access: Access, call: AdmittedCall, end: (error: CaxtonError) => void): () => void {
    const stream = { access, call, end };
    // A stranger at a public route has no credentials that could end.
    const isStranger = access.permission === undefined && call.caller.kind === "anonymous";
    if (!isStranger) this.#streams.add(stream);
    return () => void this.#streams.delete(stream);
  }

  /** Audits a refusal, and then rejects with it. Protocols call this for checks of their own, such as a signature. */
  async refuse(access: Access, call: AuditedCall, thrown: unknown): Promise<never> {
    const error = asCaxtonError(thrown);
    await this.#audit.refused(auditedOf(access, call, undefined), error.code);
    throw error;
  }

  /** Whether a message was allowed only by an open route, the path of an event, or a grant for keys without contents.read. */
  #isPublic({ access, caller, origin, grant }: Passage): boolean {
    if (!isSending(access)) return false;
    if (access.permission === undefined) return origin.protocol !== "nats";
    const isForKeys = grant !== undefined && resourceAt(grant.scope).key !== undefined;
    return isForKeys && !this.gate.rightsOf(caller).allows("contents.read", access.resource);
  }

  /** Throws RATE_EXCEEDED. Called after `#authorize`, so that a caller without permission uses up no rate. */
  #limit({ kind, isUnmetered, resource }: Access, caller: Caller): void {
    if (kind === "message" && isUnmetered !== true) this.rates?.take(caller, resource);
  }

  /** Returns the grant that allows the access, or undefined if it needs none. Throws PERMISSION_DENIED. */
  #authorize(access: Access, caller: Caller): Grant | undefined {
    const { permission, resource } = access;
    if (permission === undefined) return undefined;
    const rights = this.gate.rightsOf(caller);
    const grant =
      access.isPartEnough === true
        ? rights.grantWithin(permission, resource)
        : rights.grantFor(permission, resource);
    if (grant !== undefined) return grant;
    const isAnywhere = access.isPartEnough === true && resource.namespace === undefined;
    throw rights.refusal(permission, access.shownAs ?? (isAnywhere ? "any scope" : resource));
  }

  async #change<A>(passage: Passage, work: () => Promise<A>): Promise<A> {
    const { access, grant } = passage;
    const finish = await this.#audit.beginChange(auditedOf(access, passage, grant));
    let answer: A;
    try {
      answer = await work();
    } catch (thrown) {
      const error = asCaxtonError(thrown);
      await finish(error.code);
      throw this.shown(access, passage, error);
    }
    await finish("OK");
    return answer;
  }

  #endRefusedStreams(): void {
    for (const stream of this.#streams) {
      const { access, call } = stream;
      try {
        const refusal = this.gate.refusalOf(call.caller);
        if (refusal !== undefined) throw refusal;
        this.#authorize(access, call.caller);
      } catch (thrown) {
        const error = asCaxtonError(thrown);
        this.#streams.delete(stream);
        // Does not wait for the audit log: the stream must end even while the storage is slow.
        void this.#audit.refused(auditedOf(access, call, undefined), error.code);
        stream.end(error);
      }
    }
  }
}

/** A call without a caller was refused by the gate. */
type AuditedCall = Pick<AdmittedCall, "origin"> & Partial<AdmittedCall>;

function auditedOf(
  { kind, permission, resource, detail, repairs = false }: Access,
  { origin, caller }: AuditedCall,
  grant: Grant | undefined,
): AuditedAccess {
  const subject = caller?.subject ?? "";
  return { origin, caller: subject, kind, permission, resource, detail, grant, repairs };
}

/** Whether the call sends a message, or fetches the outcome of one. */
function isSending({ kind, permission }: Access): boolean {
  return kind === "message" || permission === "messages.send";
}

export function isRefusal({ code }: CaxtonError): boolean {
  const { grpc } = ERRORS[code];
  return grpc === "PERMISSION_DENIED" || grpc === "UNAUTHENTICATED";
}
