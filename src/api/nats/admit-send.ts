/** Finds the sender of a message in the send stream, and passes the message of a shared client through the pipeline. */
import type { JsMsg } from "@nats-io/jetstream";
import { OLD_WORK_HEADER, unescapeAddress } from "../../actors/message/index.ts";
import type { SendInput } from "../../actors/contract/index.ts";
import { smallContentBytesMax } from "../../base/config/message-limits.ts";
import { asCaxtonError, type CaxtonError } from "../../base/errors.ts";
import { addressOf, sendSubjectOf } from "../../base/nats/subjects.ts";
import { ANONYMOUS } from "../auth/caller.ts";
import type { ApiContext } from "../request.ts";
import { sendInput } from "../service/message-service.ts";
import { checkMessage } from "../service/validate.ts";
import type { ClientAccess, ClientMessage } from "./client-access.ts";
import { isRefusal } from "./dead-letters.ts";
import { headersIn, messageOf } from "./envelope-headers.ts";
import type { SenderProofs } from "./sender-proofs.ts";

export interface AdmissionPorts {
  readonly api: ApiContext;
  readonly clients: ClientAccess;
  readonly proofs: SenderProofs;
}

export type AdmittedSend = {
  /** Client name of the sender, if it is a user. */
  readonly user: string | undefined;
} & (
  | { readonly input: SendInput; readonly chosenId: boolean }
  /** Resolves when the audit log has the refusal, if it belongs there. */
  | { readonly refusal: Promise<CaxtonError> }
);

/**
 * Returns a number if the message has to wait that long for a rate. `id` is used if the client has chosen none. `isOldWork` says that
 * the server from before a restore may have handled the message.
 */
export function admitSend(
  ports: AdmissionPorts,
  sent: JsMsg,
  id: string,
  isOldWork: boolean,
): AdmittedSend | number {
  const { api, clients, proofs } = ports;
  let user: string | undefined;
  let passing: ClientMessage | undefined;
  try {
    const receiver = unescapeAddress(addressOf(sent.subject));
    const headers = headersIn(sent);
    const message = messageOf({ receiver, content: sent.data, headers }, id);
    const bytesMax = smallContentBytesMax(api.config.current.limits);
    checkMessage(message, bytesMax, "for a send through NATS, limits.messageBytesMax");
    // The message of a user has passed the pipeline before it was stored.
    user = proofs.senderOf(sendSubjectOf(sent.subject), headers, sent.data);
    if (user === undefined) {
      passing = clients.sendOf(clients.shared, receiver, message.headers["traceparent"]);
      const waitMs = api.pipeline.pass(passing.access, passing.call);
      if (waitMs > 0) return waitMs;
      passing = undefined;
    }
    message.client = user ?? clients.shared.caller.name;
    const input = sendInput(api, message, "inform", { caller: ANONYMOUS, traceparent: undefined });
    if (isOldWork) input.headers = { ...input.headers, [OLD_WORK_HEADER]: "true" };
    return { user, input, chosenId: message.id !== id };
  } catch (thrown) {
    const error = asCaxtonError(thrown);
    if (!isRefusal(error.code)) throw error;
    const audited = passing && api.pipeline.refuse(passing.access, passing.call, error);
    return { user, refusal: audited?.catch(() => error) ?? Promise.resolve(error) };
  }
}
