import { arch, availableParallelism, platform, release, totalmem } from "node:os";
import type { SupervisorNode } from "../../actors/contract/index.ts";
import {
  type CreateBackupResponse,
  type NodeServiceService,
  NodeStatus,
} from "../../gen/caxton/v1/node.ts";
import type { GetTreeRequest, SupervisorServiceService } from "../../gen/caxton/v1/supervisor.ts";
import { ensureError } from "../../base/errors.ts";
import { keyHider } from "../../base/hidden-keys.ts";
import { hostPort } from "../../base/host-port.ts";
import { ABI_VERSION, API_VERSION, VERSION } from "../../base/version.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { ApiContext } from "../request.ts";
import { getAdvice } from "./advice.ts";
import { encodeNodeStatus, encodeSupervisorNode } from "./encode.ts";
import { clusterVersionOf } from "./granting.ts";
import type { Methods, StreamSink } from "./method.ts";
import { pageRequest } from "./validate.ts";

/** Maximum size of one piece of a backup. It is below the 4 MiB that clients accept in a message by default. */
const PIECE_BYTES_MAX = 1024 * 1024;
/** Diagnostics are needed most while the storage does not answer. */
const DELETIONS_WAIT_MS = 2000;

export function nodeService(api: ApiContext): Methods<NodeServiceService> {
  return {
    getStatus: async () => ({
      status: encodeNodeStatus(await api.kernel.node.status()),
      consoleUrl: consoleUrlOf(api),
    }),
    listNodes: async () => ({ nodes: await nodeStatuses(api) }),
    getConfig: async () => ({ settings: api.config.settings() }),
    reloadConfig: async () => {
      const { applied, needsRestart } = api.config.reload();
      return { applied: [...applied], needsRestart: [...needsRestart] };
    },
    getDiagnostics: async () => ({
      metrics: await api.metrics.render(
        await api.kernel.node.status(),
        await api.kernel.node.agentCounts(),
        await api.kernel.quotas.useOnNode(),
      ),
      logLines: await recentLines(api),
      runtime: Object.fromEntries(
        Object.entries(process.versions).map(([name, version = ""]) => [name, version]),
      ),
      platform: `${platform()} ${release()}`,
      architecture: arch(),
      cores: availableParallelism(),
      memoryBytes: totalmem(),
    }),
    createBackup: (_request, reader) => {
      const pieces = api.kernel.backups.read();
      void sendPieces(pieces, reader);
      return { earlier: [], leave: () => void pieces.return() };
    },
    getAdvice: (request) => getAdvice(api, request),
    getVersion: async () => ({
      version: VERSION,
      apiVersion: API_VERSION,
      abiVersion: ABI_VERSION,
      clusterVersion: clusterVersionOf(api),
    }),
  };
}

export function consoleUrlOf({ config, consolePort }: ApiContext): string | undefined {
  const {
    console: { host, url },
    tls,
  } = config.current.api;
  if (consolePort === undefined) return undefined;
  return url || `${tls.cert === undefined ? "http" : "https"}://${hostPort(host, consolePort)}/`;
}

/**
 * Returns the node's newest log lines, without keys, and without the lines of deleted actors. If deletions can't be read, without those
 * of any actor.
 */
async function recentLines({ kernel, recentLog }: ApiContext): Promise<string[]> {
  const reading = kernel.erasure.readDeletions().catch(() => undefined);
  const { newestMs = Infinity, covers = () => true } =
    (await withTimeout(DELETIONS_WAIT_MS, reading)) ?? {};
  const hide = keyHider(kernel.agents.manifests());
  // The address decides who may see a line, and whose audit log gets the record.
  const hiding = (key: string, value: unknown): unknown =>
    typeof value === "string" && !["actor", "address", "time"].includes(key) ? hide(value) : value;
  return recentLog.lines.flatMap((line) => {
    const fields = JSON.parse(line) as Record<string, unknown>;
    const { reason, ...rest } = fields;
    const [actor, timeMs] = [rest["actor"] ?? rest["address"], Date.parse(rest["time"] as string)];
    if (typeof actor === "string" && covers(actor, timeMs)) return [];
    // The reason of a failed request may quote an actor's exception, and its line names no actor.
    const mayQuote = reason !== undefined && "code" in rest && timeMs <= newestMs;
    return JSON.stringify(mayQuote ? rest : fields, hiding);
  });
}

/** Sends a backup in pieces. Reads each piece only after the previous piece was sent. */
async function sendPieces(
  pieces: AsyncIterable<Buffer>,
  reader: StreamSink<CreateBackupResponse>,
): Promise<void> {
  try {
    for await (const piece of pieces) {
      for (let at = 0; at < piece.length; at += PIECE_BYTES_MAX) {
        const data = piece.subarray(at, at + PIECE_BYTES_MAX);
        await new Promise<void>((sent) => {
          reader.write({ data }, sent);
        });
      }
    }
    reader.ended(undefined);
  } catch (error) {
    reader.ended(ensureError(error));
  }
}

async function nodeStatuses({ cluster, kernel }: ApiContext): Promise<NodeStatus[]> {
  if (cluster === undefined) return [encodeNodeStatus(await kernel.node.status())];
  const parts = await cluster.askAll("node-status", () => undefined);
  return parts.map((part) =>
    "answer" in part
      ? encodeNodeStatus(part.answer)
      : NodeStatus.create({ nodeId: part.node, notReady: [part.failure] }),
  );
}

export function supervisorService(api: ApiContext): Methods<SupervisorServiceService> {
  return {
    getTree: async ({ actorsMax }: GetTreeRequest) => {
      const { pageSize } = pageRequest({ pageSize: actorsMax, pageToken: "" }, "actors_max");
      return { root: encodeSupervisorNode(await supervisorTree(api, { actorsMax: pageSize })) };
    },
  };
}

async function supervisorTree(
  { cluster, kernel, config }: ApiContext,
  request: { readonly actorsMax: number },
): Promise<SupervisorNode> {
  if (cluster === undefined) return kernel.node.supervisorTree(request);
  const parts = await cluster.askAll("supervisor-tree", () => request);
  const rest = { status: "running", restarts: 0, omitted: 0 };
  const children = parts.map((part): SupervisorNode => {
    if ("answer" in part) return part.answer;
    return { ...rest, kind: "node", name: part.node, status: "unreachable", children: [] };
  });
  return { ...rest, kind: "cluster", name: config.current.storage.nats.cluster, children };
}
