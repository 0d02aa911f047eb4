/** All services of the API, for gRPC and REST. */
import type { ServiceDefinition } from "@grpc/grpc-js";
import { ActorServiceService } from "../../gen/caxton/v1/actor.ts";
import { AgentServiceService } from "../../gen/caxton/v1/agent.ts";
import { ClusterServiceService } from "../../gen/caxton/v1/cluster.ts";
import { DeadLetterServiceService } from "../../gen/caxton/v1/dead_letter.ts";
import { FlagServiceService } from "../../gen/caxton/v1/flag.ts";
import { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import { NodeServiceService } from "../../gen/caxton/v1/node.ts";
import { ReleaseServiceService } from "../../gen/caxton/v1/release.ts";
import { ScheduleServiceService } from "../../gen/caxton/v1/schedule.ts";
import { SecretServiceService } from "../../gen/caxton/v1/secret.ts";
import { StateServiceService } from "../../gen/caxton/v1/state.ts";
import { SupervisorServiceService } from "../../gen/caxton/v1/supervisor.ts";
import { TokenServiceService } from "../../gen/caxton/v1/token.ts";
import type { ApiContext } from "../request.ts";
import { actorService } from "./actor-service.ts";
import { agentService } from "./agent-service.ts";
import { clusterService } from "./cluster-service.ts";
import { deadLetterService } from "./dead-letter-service.ts";
import { flagService } from "./flag-service.ts";
import { messageService } from "./message-service.ts";
import type { Methods } from "./method.ts";
import { nodeService, supervisorService } from "./node-service.ts";
import { releaseService } from "./release-service.ts";
import { scheduleService } from "./schedule-service.ts";
import { secretService } from "./secret-service.ts";
import { stateService } from "./state-service.ts";
import { tokenService } from "./token-service.ts";

export interface ApiService {
  readonly definition: ServiceDefinition;
  /** Functions of the service, by the method names in `definition`. */
  readonly methods: Readonly<Record<string, unknown>>;
}

export function apiServices(api: ApiContext): readonly ApiService[] {
  return [
    serviceOf(AgentServiceService, agentService(api)),
    serviceOf(ReleaseServiceService, releaseService(api)),
    serviceOf(MessageServiceService, messageService(api)),
    serviceOf(ActorServiceService, actorService(api)),
    serviceOf(StateServiceService, stateService(api)),
    serviceOf(DeadLetterServiceService, deadLetterService(api)),
    serviceOf(ScheduleServiceService, scheduleService(api)),
    serviceOf(FlagServiceService, flagService(api)),
    serviceOf(SupervisorServiceService, supervisorService(api)),
    serviceOf(NodeServiceService, nodeService(api)),
    serviceOf(ClusterServiceService, clusterService(api)),
    serviceOf(TokenServiceService, tokenService(api)),
    serviceOf(SecretServiceService, secretService(api)),
  ];
}

function serviceOf<D extends ServiceDefinition>(definition: D, methods: Methods<D>): ApiService {
  return { definition, methods };
}
