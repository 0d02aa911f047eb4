/**
 * The listeners of a node (gRPC, REST, NATS, MCP, A2A, the routes of agents and the console), with authentication,
 * RBAC, rate limits, metrics and the audit log. It calls the node through the types of actors/contract.
 *
 * May use cluster, control, compile, actors and storage.
 */
export { auditRefusal } from "./audit/agent-refusals.ts";
export { AuditLog } from "./audit/audit-log.ts";
export { Gate } from "./auth/gate.ts";
export { carryRevocations } from "./auth/later-revocations.ts";
export { startConsole } from "./console/server.ts";
export { startGrpc } from "./grpc/server.ts";
export { limitConnections } from "./http/connection-limit.ts";
export { Receiving } from "./http/receiving.ts";
export { MessageRates } from "./message-rates.ts";
export { ApiMetrics } from "./metrics/api-metrics.ts";
export { EVENT_CONSUMER, startNatsGateway } from "./nats/nats-gateway.ts";
export { StreamsRestore } from "./nats/restore-streams.ts";
export { StoppedGateway } from "./nats/stopped-gateway.ts";
export { WaitingInStreams } from "./nats/waiting-messages.ts";
export { OpenCalls } from "./open-calls.ts";
export { startHttp } from "./ops/server.ts";
export { Pipeline } from "./pipeline.ts";
export { ReadinessProbe } from "./readiness.ts";
export type { ApiContext } from "./request.ts";
export { startRest } from "./rest/server.ts";
export { checkedSource } from "./service/deploy-source.ts";
export { consoleUrlOf } from "./service/node-service.ts";
export { apiServices } from "./service/services.ts";
