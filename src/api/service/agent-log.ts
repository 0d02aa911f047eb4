/** Streams an agent's log lines: first those that the nodes have kept, then new ones. */
import { type AgentLogFilter, lineBytes } from "../../actors/contract/index.ts";
import { escapeAddress } from "../../actors/message/index.ts";
import {
  LogLevel,
  type StreamAgentLogRequest,
  type StreamAgentLogResponse,
} from "../../gen/caxton/v1/agent.ts";
import type { ApiContext } from "../request.ts";
import { type NodeLogLine, streamClusterLog } from "./cluster-log.ts";
import { decodeLogLevel, encodeLogLine } from "./encode.ts";
import type { StreamSource } from "./method.ts";
import { checkAgentName, refuse } from "./validate.ts";

export function logSource({
  kernel: { agentLogs },
  cluster,
  config,
}: ApiContext): StreamSource<
  StreamAgentLogRequest,
  StreamAgentLogResponse,
  AgentLogFilter,
  NodeLogLine
> {
  const common = {
    filterOf,
    encode: (line: NodeLogLine) => encodeLogLine(line, line.node ?? config.current.node.id),
    bytesOf: lineBytes,
  };
  if (cluster === undefined) {
    return {
      ...common,
      earlier: (filter, { tail }) => agentLogs.read(filter, tail ?? Infinity),
      subscribe: (subscriber, { follow }) => (follow ? agentLogs.subscribe(subscriber) : undefined),
    };
  }
  return {
    ...common,
    earlier: () => [],
    subscribe: (subscriber, request) => streamClusterLog(cluster, subscriber, request),
  };
}

function filterOf(request: StreamAgentLogRequest): AgentLogFilter {
  checkAgentName(request);
  const { namespace, name, key } = request;
  const level = decodeLogLevel(request.level);
  if (level === undefined && request.level !== LogLevel.UNSPECIFIED) {
    refuse([{ at: "level", message: "is not known to this server" }]);
  }
  const filter = { namespace, name, level: level ?? "debug" };
  if (key === "") return filter;
  return { ...filter, address: escapeAddress(`${namespace}/${name}/${key}`) };
}
