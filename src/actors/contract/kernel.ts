import type { Tasks } from "../../base/tasks.ts";
import type { SecretStore } from "../egress/secrets/secret-store.ts";
import type { ArchiveOperations, BackupOperations } from "./archive.ts";
import type { EventOperations } from "./events.ts";
import type { HistoryOperations } from "./history.ts";
import type { PastOperations } from "./past.ts";
import type { RehearsalOperations } from "./rehearsal.ts";
import type { ReleaseOperations } from "./releases.ts";
import type { AgentLogOperations } from "./watch.ts";
import type { ErasureOperations } from "./erasure.ts";
import type { ReplacementOperations } from "./replacements.ts";
import type { FlagOperations } from "./flags.ts";
import type { OutputOperations } from "./outputs.ts";
import type { NamespaceOperations } from "./namespaces.ts";
import type { QuotaOperations } from "./quotas.ts";
import type { QueueOperations } from "./queues.ts";
import type { PauseOperations } from "./pause.ts";
import type { MessageOperations } from "./messages.ts";
import type { AgentOperations, ScheduleOperations } from "./agents.ts";
import type { ActorOperations, DeadLetterOperations } from "./actors.ts";
import type { NodeOperations } from "./node.ts";

/** The operations that a node's kernel offers to the gRPC, REST and NATS APIs. Each fails with a `CaxtonError`. */
export interface NodeKernel {
  readonly agents: AgentOperations;
  readonly namespaces: NamespaceOperations;
  readonly pause: PauseOperations;
  /** Background tasks that stop with the kernel. Persistent failures show up as warnings in the node's status. */
  readonly tasks: Pick<Tasks, "every" | "run">;
  readonly quotas: QuotaOperations;
  readonly releases: ReleaseOperations;
  readonly agentLogs: AgentLogOperations;
  readonly messages: MessageOperations;
  readonly outputs: OutputOperations;
  readonly history: HistoryOperations;
  readonly past: PastOperations;
  readonly rehearsals: RehearsalOperations;
  readonly events: EventOperations;
  readonly actors: ActorOperations;
  readonly erasure: ErasureOperations;
  readonly replacements: ReplacementOperations;
  readonly deadLetters: DeadLetterOperations;
  readonly schedules: ScheduleOperations;
  readonly queues: QueueOperations;
  readonly flags: FlagOperations;
  readonly node: NodeOperations;
  readonly backups: BackupOperations;
  /** Undefined without `backup.url`. */
  readonly archive: ArchiveOperations | undefined;
  readonly secrets: Pick<SecretStore, "list" | "set" | "remove" | "read">;
}
