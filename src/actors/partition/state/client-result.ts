import type { ErrorCode } from "../../../base/errors.ts";

/**
 * Answer to a client. The client's message was accepted and is durable, the message was refused, or the ask got a reply
 * or a failure.
 */
export type ClientResult =
  | {
      readonly kind: "accepted";
      readonly requestId: number;
      readonly duplicate: boolean;
      readonly frame: number;
    }
  | {
      readonly kind: "refused";
      readonly requestId: number;
      readonly code: ErrorCode;
      readonly reason: string;
    }
  | {
      readonly kind: "reply";
      readonly requestId: number;
      readonly duplicate: boolean;
      readonly envelope: Buffer;
      /** See `AskResult.replyFrame`. */
      readonly frame?: number | undefined;
    }
  | {
      readonly kind: "failure";
      readonly requestId: number;
      readonly duplicate: boolean;
      readonly code: string;
      readonly reason: string;
    };
