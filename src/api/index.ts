/** The public interface of this folder: the listeners of a node. */
export type { ApiContext } from "./request.ts";
export { Gate } from "./auth/gate.ts";
export { AuditLog } from "./audit/audit-log.ts";
export { Pipeline } from "./pipeline.ts";
export { startGrpc } from "./grpc/server.ts";
export { startHttp } from "./ops/server.ts";
export { ApiMetrics } from "./metrics/api-metrics.ts";
export { OpenCalls } from "./open-calls.ts";
export { ReadinessProbe } from "./readiness.ts";
export { limitConnections } from "./http/connection-limit.ts";
export { Receiving } from "./http/receiving.ts";
export { apiServices } from "./service/services.ts";
export { startRest } from "./rest/server.ts";
export { EVENT_CONSUMER, startNatsGateway } from "./nats/nats-gateway.ts";
export { auditRefusal } from "./audit/agent-refusals.ts";
export { MessageRates } from "./message-rates.ts";
export { checkedSource } from "./service/deploy-source.ts";
