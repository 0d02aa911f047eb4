/**
 * Outgoing HTTP calls of agents, with the allow list, secrets, retries and rate limits.
 *
 * May use message.
 */
export { GATEWAY_HEADERS, HEADER_NAME, HEADER_VALUE, SECRET_NAME } from "./egress-rules.ts";
export { type EndedHttpCall, HttpGateway } from "./http-gateway.ts";
export { HEAD_END } from "./http-message.ts";
export { type SecretSharing, SecretStore } from "./secrets/secret-store.ts";
