/** The settings of the server, and the types of the loaded configuration. */
import * as z from "zod";
import { DAY_MS, GIB, KIB, MIB } from "../quantities/units.ts";
import { webSettings } from "./config-rest.ts";
import { type CgroupConfig, cgroupSchema } from "./config-cgroup.ts";
import { type AuditConfig, auditSchema } from "./config-audit.ts";
import { type BackupConfig, backupSchema } from "./config-backup.ts";
import { type AuthConfig, authSchema } from "./config-auth.ts";
import { type ClusterConfig, clusterSchema } from "./config-cluster.ts";
import { type EgressConfig, egressSchema } from "./config-egress.ts";
import { type NatsConfig, natsSchema, type StorageEngine } from "./config-nats.ts";
import { type RatesConfig, ratesSchema } from "./config-rates.ts";
import { retentionSchema, snapshotsSchema } from "./config-retention.ts";
import { scriptLimits } from "./config-scripts.ts";
import { type TlsConfig, tlsSchema } from "./config-tls.ts";
import { EFFECTS_BYTES_MAX, FRAME_BYTES_MAX } from "./limit-bounds.ts";
import { LARGE_BYTES_MIN, LARGE_DEAD_LETTER_BYTES, LARGE_INFLIGHT_BYTES } from "./memory-shares.ts";
import { MESSAGE_LIMITS, SMALL_CONTENT_BYTES } from "./message-limits.ts";
import { count, filePath, RELOADABLE } from "./setting-types.ts";

export const PARTITIONS_MAX = 256;

/**
 * Returns the schema of a limit whose default depends on the memory of the machine. `compileConfig` computes that
 * default.
 */
function memoryShare(min: number, max: number, byDefault: number, description: string) {
  const defaultText = `${String(byDefault)}, less where limits.memoryBytesMax is below 6 GiB`;
  return z.int().min(min).max(max).optional().meta({ description, defaultText });
}

/** A limit for large messages, beside the limit `usual` for the others. */
function largeShare(byDefault: number, usual: string, description: string) {
  const defaultText = `${LARGE_BYTES_MIN} to ${byDefault}, depending on limits.memoryBytesMax; 0 if limits.${usual} is set`;
  return z
    .int()
    .min(0)
    .max(4 * GIB)
    .optional()
    .meta({ description, defaultText });
}

/** Returns true for HTTP URLs without user and password. `fetch` refuses URLs with them. */
function isHttpUrl(text: string): boolean {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password === "";
}

function listener(port: number, portDescription: string) {
  return z.strictObject({
    host: z
      .string()
      .min(1)
      .refine((host) => !host.startsWith("["), "expected an address without brackets")
      .default("127.0.0.1")
      .meta({ description: "Address to listen on." }),
    port: count(0, 65_535, port, `${portDescription} 0 chooses a free port.`),
  });
}

const grpcListener = listener(50_051, "Port of the gRPC API.").extend({
  streamsMax: count(
    1,
    1_000_000,
    10_000,
    "Concurrent calls on one connection, and on one stream of messages.",
  ),
  keepAliveMs: count(
    1000,
    DAY_MS,
    300_000,
    "Time without traffic after which the server pings a connection, to detect clients that are gone. Connections with a maximum age are not pinged.",
  ),
  keepAliveTimeoutMs: count(
    100,
    600_000,
    20_000,
    "Time to wait for the answer to a ping before the connection is closed.",
  ),
  connectionAgeMs: count(
    0,
    DAY_MS,
    0,
    "Maximum age of a connection, plus or minus a tenth. After it the connection accepts no new calls, so that clients spread over the nodes behind a load balancer. 0 means no limit.",
  ),
  connectionAgeGraceMs: count(
    0,
    DAY_MS,
    30_000,
    "Time for open calls to finish on a connection that reached its maximum age.",
  ),
});

const restListener = listener(8080, "Port of the REST API.").extend(webSettings);

const consoleListener = listener(
  8476,
  "Port of the console. If the default is in use, the node takes a free port.",
).extend({
  enabled: z.boolean().default(true).meta({ description: "Whether the node serves the console." }),
  url: z
    .string()
    .refine((text) => text === "" || (isHttpUrl(text) && /^[^?#]*\/$/.test(text)), {
      error: "must be a URL that ends with a slash, such as https://ops.example.org/caxton/",
    })
    .default("")
    .meta({
      description:
        "Address at which users reach the console, if it is behind a proxy. Agents serve nothing at its host.",
      ...RELOADABLE,
    }),
});

function isHostName(text: string): boolean {
  const name = text.trim();
  return name === "*" || URL.parse(`http://${name}`)?.hostname === name.toLowerCase();
}

export const FUEL_BOUNDS = {
  fuelPerMessageMax: 20_000_000_000,
  interpretedFuelMax: 200_000_000_000,
};

function fuelBound(defaultText: string, description: string): z.ZodOptional<z.ZodInt> {
  return z.int().min(1000).max(1_000_000_000_000).optional().meta({ description, defaultText });
}

const limitsSchema = z
  .strictObject({
    memoryBytesMax: z
      .int()
      .min(256 * MIB)
      .max(Number.MAX_SAFE_INTEGER)
      .optional()
      .meta({
        description:
          "Memory of the whole process. Near this limit idle actors are unloaded, and while the use keeps reaching 95 % clients can't create actors; at the limit new messages are rejected with MEMORY_FULL.",
        defaultText: "three quarters of the memory of the machine or its control group",
      }),
    awakeActorBytesMax: z.int().min(0).max(Number.MAX_SAFE_INTEGER).optional().meta({
      description:
        "Memory for the key-value state, timers and mail of actors that are awake. Near it, idle actors fall asleep before snapshots.intervalMs has passed.",
      defaultText:
        "a fifth of limits.memoryBytesMax, after subtracting what the process itself needs",
    }),
    liveActorBytesMax: z
      .int()
      .min(8 * MIB)
      .max(Number.MAX_SAFE_INTEGER)
      .optional()
      .meta({
        description:
          "Memory of live actors and of pooled instances. Beyond it idle actors are unloaded, and restored from their images when needed.",
        defaultText:
          "half of limits.memoryBytesMax, after subtracting what the process itself needs",
      }),
    messageBytesMax: z
      .int()
      .min(1)
      .max(48 * MIB)
      .optional()
      .meta({
        description: "Size of a message's content.",
        defaultText: `${MESSAGE_LIMITS.messageBytesMax}, at most half of limits.sentBytesMax, and limits.inflightBytesMax and limits.receivingBytesMax if they are set; in all cases at least ${SMALL_CONTENT_BYTES} bytes`,
        ...RELOADABLE,
      }),
    effectsBytesMax: z
      .int()
      .min(1)
      .max(EFFECTS_BYTES_MAX)
      .optional()
      .meta({
        description:
          "Size of the effects of one turn. A content above 1 KiB counts with only its first bytes, unless limits.sentBytesMax is 0.",
        defaultText: String(MESSAGE_LIMITS.effectsBytesMax),
      }),
    sentBytesMax: z
      .int()
      .min(0)
      .max(GIB)
      .optional()
      .meta({
        description:
          "Size of the contents of all messages and HTTP requests of one turn. With 0, they count as effects instead.",
        defaultText: `${MESSAGE_LIMITS.sentBytesMax}, at most 1/8 of the embedded log or of one log stream, and 1/16 of limits.memoryBytesMax; 0 if limits.effectsBytesMax is set`,
      }),
    fuelPerMessageMax: fuelBound(
      String(FUEL_BOUNDS.fuelPerMessageMax),
      "Highest fuelPerMessage that a compiled or ephemeral agent may set. The default lasts for some seconds. Some turns of such agents delay all other actors of their worker.",
    ),
    interpretedFuelMax: fuelBound(
      `limits.fuelPerMessageMax if that is set, otherwise ${FUEL_BOUNDS.interpretedFuelMax}`,
      "Highest fuelPerMessage that a durable agent in TypeScript or Python may set. Its long turns run on other threads, except in a replay.",
    ),
    frameBytesMax: count(
      64 * KIB,
      FRAME_BYTES_MAX,
      FRAME_BYTES_MAX,
      "Size of one group commit of a partition. Must exceed effectsBytesMax. A larger turn of an agent that was deployed with a higher limit gets a frame of its own, which the storage must still accept.",
    ),
    moduleBytesMax: count(1, 256 * MIB, 64 * MIB, "Size of a module or source bundle."),
    bundleBytesMax: count(
      KIB,
      128 * MIB,
      48 * MIB,
      "Size of a program in TypeScript or Python, with its packages. In TypeScript, every actor has it in memory.",
    ),
    ...scriptLimits,
    buildsMax: count(1, 64, 2, "Deployments that are built at the same time. Others wait."),
    buildCpuMsMax: count(
      1000,
      DAY_MS,
      120_000,
      "CPU time to build a deployment. Builds run in a separate process.",
    ),
    buildMemoryBytesMax: count(
      256 * MIB,
      1024 * GIB,
      GIB,
      "Memory of the process that builds a deployment, and of each tool it starts.",
    ),
    manifestBytesMax: count(KIB, 4 * MIB, 256 * KIB, "Size of a manifest.", RELOADABLE),
    receivingBytesMax: memoryShare(
      MIB,
      64 * GIB,
      64 * MIB,
      "Size of all requests that are still being received. Beyond it the largest request is rejected. Large results of tasks have the same space again, and wait if it is full.",
    ),
    inflightBytesMax: memoryShare(
      MIB,
      4 * GIB,
      64 * MIB,
      "Size of client messages that have no answer yet, per worker.",
    ),
    largeInflightBytesMax: largeShare(
      LARGE_INFLIGHT_BYTES,
      "inflightBytesMax",
      "Further space per worker for client messages above 1 MiB, so that they don't block the small ones. An agent also starts no turns on a worker while more of its contents wait to be logged there. With 0, limits.inflightBytesMax applies to both.",
    ),
    subscriberBytesMax: count(
      64 * KIB,
      GIB,
      4 * MIB,
      "Size of the messages that wait for one subscriber. Beyond it the subscriber is disconnected.",
      RELOADABLE,
    ),
    subscriptionsMax: count(
      1,
      1_000_000,
      1000,
      "Concurrent subscriptions to messages. The same number is allowed for agents' logs.",
      RELOADABLE,
    ),
    agentLogBytesMax: count(
      16 * KIB,
      GIB,
      256 * KIB,
      "Size of the log lines kept in memory, per agent.",
    ),
    agentLogRateBytesMax: count(
      16 * KIB,
      GIB,
      MIB,
      "Size of an agent's log lines per second and worker. More lines are dropped; the agent's log has their number.",
    ),
    clientIdsMax: count(
      1,
      10_000_000,
      100_000,
      "Client message ids remembered per partition. Beyond it new ids are rejected.",
    ),
    clientIdBytesMax: memoryShare(
      64 * KIB,
      GIB,
      32 * MIB,
      "Size of the remembered client message ids and their first replies, per partition.",
    ),
    dedupWindowMs: count(
      1000,
      86_400_000,
      120_000,
      "Time for which a client message id is remembered, counted from the acceptance of the message, or from the reply to an ask.",
    ),
    webhookIdsMax: count(
      0,
      1_000_000,
      10_000,
      "Whole answers to webhooks remembered per partition after dedupWindowMs. Older ones leave a receipt with their status. 0 keeps neither answers nor receipts.",
    ),
    webhookWindowMs: count(
      1000,
      30 * DAY_MS,
      4 * DAY_MS,
      "Time for which an answered webhook is remembered. A retry of it has no effect.",
    ),
    deadLettersMax: count(
      1,
      1_000_000,
      10_000,
      "Dead letters kept per partition. Each further one replaces an old one. A partition that opens with more keeps that many.",
    ),
    deadLetterBytesMax: memoryShare(
      MIB,
      GIB,
      32 * MIB,
      "Size of the dead letters kept per partition. A partition that opens with more keeps that much.",
    ),
    largeDeadLetterBytesMax: largeShare(
      LARGE_DEAD_LETTER_BYTES,
      "deadLetterBytesMax",
      "Further space per partition for dead letters above 1 MiB, so that they don't replace the small ones.",
    ),
    outboxBytesMax: memoryShare(
      MIB,
      GIB,
      32 * MIB,
      "Size of a partition's messages to other partitions that these have not committed yet.",
    ),
    liveActorsMax: count(
      1,
      10_000_000,
      16_000,
      "Live actors in the process. Beyond it idle actors are unloaded, and restored when needed. Stay well below half of the system's vm.max_map_count, and below a fifth so that all can share their templates.",
    ),
    actorCopyBytesMax: count(
      KIB,
      1024 * MIB,
      32 * MIB,
      "Size of the compressed memory, the key-value state and the timers that a revert or a fork writes to the log.",
    ),
    historyJobsMax: count(
      1,
      64,
      4,
      "Requests that read the history at once: traces, searches, reverts and others. A namespace below its equal share of them is admitted beyond this limit, up to twice as many in total.",
    ),
    rehearsalMsMax: count(
      1,
      240_000,
      30_000,
      "Time for which a dry run or spec.upgrade.rehearse tries new code on logged turns.",
    ),
    askChainMax: count(1, 1000, 32, "Depth of nested asks."),
    crashesPerMessageMax: count(
      1,
      100,
      3,
      "Crashes of the process during a message's turn before the message becomes a dead letter.",
    ),
  })
  .prefault({});

/** The only list of settings. Validation, defaults and docs/reference/configuration.md are derived from it. */
export const configSchema = z.strictObject({
  node: z
    .strictObject({
      id: z
        .string()
        .regex(/^[a-z0-9-]{1,63}$/, "must be 1 to 63 of a-z, 0-9 and -")
        .optional()
        .meta({ description: "Name of this node.", defaultText: "the host name" }),
    })
    .prefault({}),
  api: z
    .strictObject({
      grpc: grpcListener.prefault({}),
      rest: restListener.prefault({}),
      console: consoleListener.prefault({}),
      http: listener(9090, "Port of metrics and health.").prefault({}),
      tls: tlsSchema,
      operatorTokenFile: filePath(
        "File with a token that is always valid, for the first start and for operators. Clients then need a token. The variable CAXTON_OPERATOR_TOKEN also sets the token. The node reads the file again when it changes.",
      ),
      allowedHosts: z
        .string()
        .refine((text) => text === "" || text.split(",").every(isHostName), {
          error: "must be names such as caxton.example.org, separated by commas, or *",
        })
        .default("")
        .meta({
          description:
            "Host names by which clients may call REST and metrics, separated by commas, besides localhost and the node's own name. * allows all. Protects against DNS rebinding by web pages. Not used when clients need a token.",
          ...RELOADABLE,
        }),
      socketsMax: count(
        0,
        1_000_000,
        50_000,
        "WebSockets that the node holds, with those that may still resume. They also take at most five eighths of the process's open files.",
        RELOADABLE,
      ),
      socketPingMs: count(
        100,
        600_000,
        20_000,
        "Time between the pings of a WebSocket. A connection that has not answered by the next ping is lost.",
      ),
      drainMs: count(
        0,
        600_000,
        2000,
        "Time for open calls to finish when the node stops. Streams other than ExchangeMessages end at once.",
        RELOADABLE,
      ),
    })
    .prefault({}),
  auth: authSchema,
  audit: auditSchema,
  storage: z
    .strictObject({
      engine: z.enum(["embedded", "jetstream"]).default("embedded").meta({
        description:
          "Where messages and state are stored: embedded uses files of this node, jetstream uses NATS JetStream and also accepts NATS clients.",
      }),
      directory: z.string().min(1).default(".caxton").meta({
        description: "Directory for all durable data. Relative to the working directory.",
      }),
      sizeBytesMax: count(
        16 * MIB,
        Number.MAX_SAFE_INTEGER,
        10 * GIB,
        "Disk space for the log. At the limit new messages are rejected. Snapshots, checkpoints and code don't count: only the free space bounds them. If a NATS account requires a size for each stream, the stream of blobs gets this size too.",
      ),
      nats: natsSchema,
    })
    .prefault({}),
  cluster: clusterSchema,
  egress: egressSchema,
  rates: ratesSchema,
  backup: backupSchema,
  workers: z
    .strictObject({
      count: z.int().min(1).max(256).optional().meta({
        description: "Worker threads that run agents. At most partitions.count.",
        defaultText: "one per core, or per core of the container's CPU limit",
      }),
      shareTemplates: z.boolean().default(true).meta({
        description:
          "Whether actors share the unchanged pages of their agent's initial memory, and long turns get their memory without a copy. Needs Linux 5.13; other systems copy.",
      }),
    })
    .prefault({}),
  partitions: z
    .strictObject({
      count: count(
        1,
        PARTITIONS_MAX,
        16,
        "Number of partitions, a power of two. Must be that of the stored data, which 'caxton storage repartition' can raise.",
      ).refine((value) => (value & (value - 1)) === 0, { error: "must be a power of two" }),
    })
    .prefault({}),
  limits: limitsSchema,
  cgroup: cgroupSchema,
  snapshots: snapshotsSchema,
  retention: retentionSchema,
  log: z
    .strictObject({
      level: z
        .enum(["debug", "info", "warn", "error", "silent"])
        .default("info")
        .meta({ description: "Lowest level that is logged.", ...RELOADABLE }),
      format: z
        .enum(["auto", "pretty", "json"])
        .default("auto")
        .meta({ description: "auto is pretty on a terminal and JSON elsewhere." }),
      slowTurnMs: count(
        0,
        60_000,
        100,
        "Logs turns that take longer, at most one per agent in ten seconds. 0 logs none.",
      ),
    })
    .prefault({}),
  tracing: z
    .strictObject({
      endpoint: z
        .string()
        .refine((text) => text === "" || isHttpUrl(text), {
          error: "must be an http:// or https:// URL without user and password",
        })
        .default("")
        .meta({
          description:
            "URL of an OpenTelemetry collector. Spans are sent by OTLP over HTTP to /v1/traces below it. Empty disables tracing. The variable OTEL_EXPORTER_OTLP_ENDPOINT also sets it.",
        }),
      useProxy: z.boolean().default(false).meta({
        description: "Whether the collector is reached through `egress.proxy`.",
      }),
      sampleRatio: z
        .number()
        .min(0)
        .max(1)
        .default(0.1)
        .meta({
          description:
            "Share of requests without a traceparent that are traced. Requests with one follow its flag.",
          ...RELOADABLE,
        }),
    })
    .prefault({}),
  insecure: z.boolean().default(false).meta({
    description:
      "Allow other machines to reach the node without TLS, and without a token if none was created.",
  }),
});

type Values = z.output<typeof configSchema>;

/** All limits of a node. Limits that depend on the machine's memory have their computed values. */
export type NodeLimits = {
  readonly [Name in keyof z.output<typeof limitsSchema>]-?: number;
};

/** Settings for taking checkpoints and for unloading idle actors. */
export type SnapshotConfig = { readonly [Name in keyof Values["snapshots"]]-?: number };

/** Settings for the part of the log that is kept although recovery no longer needs it. */
export interface RetentionConfig {
  readonly logMs: number;
  readonly keepMsMax?: number | undefined;
  readonly logBytesMax: number;
}

export interface StorageConfig {
  readonly engine: StorageEngine;
  readonly directory: string;
  readonly sizeBytesMax: number;
  readonly nats: NatsConfig;
}

export interface ListenerConfig {
  readonly host: string;
  readonly port: number;
}

export type RestConfig = Readonly<z.output<typeof restListener>>;

export type GrpcConfig = Readonly<z.output<typeof grpcListener>>;

export type LogConfig = Readonly<Values["log"]>;

/** The loaded configuration: frozen, with all defaults and absolute paths. */
export interface Config {
  readonly node: { readonly id: string };
  readonly api: {
    readonly grpc: GrpcConfig;
    readonly rest: RestConfig;
    readonly console: Readonly<z.output<typeof consoleListener>>;
    readonly http: ListenerConfig;
    readonly tls: TlsConfig;
    readonly operatorTokenFile?: string | undefined;
    readonly allowedHosts: string;
    readonly socketsMax: number;
    readonly socketPingMs: number;
    readonly drainMs: number;
  };
  readonly auth: AuthConfig;
  readonly audit: AuditConfig;
  readonly storage: StorageConfig;
  readonly cluster: ClusterConfig;
  readonly egress: EgressConfig;
  readonly rates: RatesConfig;
  readonly backup: BackupConfig;
  readonly workers: { readonly count: number; readonly shareTemplates: boolean };
  readonly partitions: { readonly count: number };
  readonly limits: NodeLimits;
  readonly cgroup: CgroupConfig;
  readonly snapshots: SnapshotConfig;
  readonly retention: Readonly<Values["retention"]> & RetentionConfig;
  readonly log: LogConfig;
  readonly tracing: Readonly<Values["tracing"]>;
  readonly insecure: boolean;
}
