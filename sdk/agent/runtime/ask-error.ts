export const CANCELLED_CODE = "MESSAGE_CANCELLED";

export class AskError extends Error {
  readonly code: string;
  /**
   * True if the other actor rejected the message for good. The host reads this property in quickjs-guest.ts: if the
   * agent does not catch the error, the agent's own message is rejected for good too.
   */
  readonly isTerminal: boolean;
  /** Value of FAILURE_HEADER, if the failure of an HTTP call has it (see src/actors/message/http-parts.ts). */
  declare readonly facts?: string;

  constructor(code: string, reason: string, facts?: string) {
    const isTerminal = code === "AGENT_REFUSED";
    // The text of a refusal is for the first caller, however many agents pass it on.
    super(isTerminal ? reason : `${code}: ${reason}`);
    this.name = "AskError";
    this.code = code;
    this.isTerminal = isTerminal;
    // Not enumerable, so that it stays out of what programs print and store.
    if (facts !== undefined)
      Object.defineProperty(this, "facts", { value: facts, configurable: true });
  }
}

/** The reason of `ctx.signal`, with which the waits of a cancelled handler reject. Packages recognise its name, and don't retry. */
export class Cancellation extends AskError {
  constructor(reason: string) {
    super(CANCELLED_CODE, reason);
    this.name = "AbortError";
  }
}
