import type { CaxtonError } from "../../../base/errors.ts";

/** Codes of Node.js for certificates whose authority the node does not trust. */
const UNTRUSTED = /^(DEPTH_ZERO_SELF_SIGNED_CERT|SELF_SIGNED_CERT_IN_CHAIN|UNABLE_TO_\w+)$/;

/** Says why a request has failed, for agents and operators. */
export function failureReason(error: CaxtonError | NodeJS.ErrnoException): string {
  const { code = "", message } = error;
  // The errors of several addresses have a code in place of a message.
  if (message === "") return code;
  if (!UNTRUSTED.test(code)) return message;
  // After the semicolon, Node.js names an option of its own.
  const [reason] = message.split(";");
  return `${reason!}. If the certificate is from your own authority, name the file of this authority in egress.caFile.`;
}
