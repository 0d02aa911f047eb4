/** All services of the API, for gRPC and REST. */
import type { ServiceDefinition } from "@grpc/grpc-js";
import { AccessServiceService } from "../../gen/caxton/v1/access.ts";
import { ActorServiceService } from "../../gen/caxton/v1/actor.ts";
import { AgentServiceService } from "../../gen/caxton/v1/agent.ts";
import { AuditServiceService } from "../../gen/caxton/v1/audit.ts";
import { BackupServiceService } from "../../gen/caxton/v1/backup.ts";
import { ClusterServiceService } from "../../gen/caxton/v1/cluster.ts";
import { DeadLetterServiceService } from "../../gen/caxton/v1/dead_letter.ts";
import { FlagServiceService } from "../../gen/caxton/v1/flag.ts";
import { HistoryServiceService } from "../../gen/caxton/v1/history.ts";
import { LoginServiceService } from "../../gen/caxton/v1/login.ts";
import { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import { NamespaceServiceService } from "../../gen/caxton/v1/namespace.ts";
import { NodeServiceService } from "../../gen/caxton/v1/node.ts";
import { ReleaseServiceService } from "../../gen/caxton/v1/release.ts";
import { ScheduleServiceService } from "../../gen/caxton/v1/schedule.ts";
import { SecretServiceService } from "../../gen/caxton/v1/secret.ts";
import { StateServiceService } from "../../gen/caxton/v1/state.ts";
import { SupervisorServiceService } from "../../gen/caxton/v1/supervisor.ts";
import { TaskServiceService } from "../../gen/caxton/v1/task.ts";
import { TokenServiceService } from "../../gen/caxton/v1/token.ts";
import type { ApiContext } from "../request.ts";
import * as rules from "./access-rules.ts";
import { accessService } from "./access-service.ts";
import { actorService } from "./actor-service.ts";
import { agentService } from "./agent-service.ts";
import { auditService } from "./audit-service.ts";
import { backupService } from "./backup-service.ts";
import { clusterService } from "./cluster-service.ts";
import { deadLetterService } from "./dead-letter-service.ts";
import { flagService } from "./flag-service.ts";
import { type AccessRules, guard } from "./guard.ts";
import { historyService } from "./history-service.ts";
import { loginService } from "./login-service.ts";
import { batchMessages } from "./message-batches.ts";
import { messageService } from "./message-service.ts";
import type { Methods } from "./method.ts";
import { namespaceService } from "./namespace-service.ts";
import { nodeService, supervisorService } from "./node-service.ts";
import { releaseService } from "./release-service.ts";
import { scheduleService } from "./schedule-service.ts";
import { secretService } from "./secret-service.ts";
import { stateService } from "./state-service.ts";
import { taskService } from "./task-service.ts";
import { tokenService } from "./token-service.ts";

export interface ApiService {
  readonly definition: ServiceDefinition;
  /** Guarded functions of the service, by the method names in `definition`. */
  readonly methods: Readonly<Record<string, unknown>>;
}

export function apiServices(api: ApiContext): readonly ApiService[] {
  const serviceOf = <D extends ServiceDefinition>(
    definition: D,
    methods: Methods<D>,
    accessRules: AccessRules<D>,
  ): ApiService => ({ definition, methods: guard(api, definition, methods, accessRules) });
  const messages = guard(api, MessageServiceService, messageService(api), rules.MESSAGE_RULES);
  return [
    serviceOf(AgentServiceService, agentService(api), rules.AGENT_RULES),
    serviceOf(ReleaseServiceService, releaseService(api), rules.RELEASE_RULES),
    {
      definition: MessageServiceService,
      methods: { ...messages, batchMessages: batchMessages.bind(undefined, api) },
    },
    serviceOf(ActorServiceService, actorService(api), rules.ACTOR_RULES),
    serviceOf(StateServiceService, stateService(api), rules.STATE_RULES),
    serviceOf(HistoryServiceService, historyService(api), rules.HISTORY_RULES),
    serviceOf(DeadLetterServiceService, deadLetterService(api), rules.DEAD_LETTER_RULES),
    serviceOf(ScheduleServiceService, scheduleService(api), rules.SCHEDULE_RULES),
    serviceOf(TaskServiceService, taskService(api), rules.TASK_RULES),
    serviceOf(FlagServiceService, flagService(api), rules.FLAG_RULES),
    serviceOf(SupervisorServiceService, supervisorService(api), rules.SUPERVISOR_RULES),
    serviceOf(NodeServiceService, nodeService(api), rules.NODE_RULES),
    serviceOf(ClusterServiceService, clusterService(api), rules.CLUSTER_RULES),
    serviceOf(TokenServiceService, tokenService(api), rules.TOKEN_RULES),
    serviceOf(LoginServiceService, loginService(api), rules.LOGIN_RULES),
    serviceOf(SecretServiceService, secretService(api), rules.SECRET_RULES),
    serviceOf(AccessServiceService, accessService(api), rules.ACCESS_RULES),
    serviceOf(NamespaceServiceService, namespaceService(api), rules.NAMESPACE_RULES),
    serviceOf(AuditServiceService, auditService(api), rules.AUDIT_RULES),
    serviceOf(BackupServiceService, backupService(api), rules.BACKUP_RULES),
  ];
}
