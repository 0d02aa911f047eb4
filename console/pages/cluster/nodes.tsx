/** The nodes, each with the partitions that it owns, follows or is about to get. */
import type { VNode } from "preact";
import type {
  ClusterMember,
  ClusterPartition,
  ClusterStatus,
  GetClusterResponse,
} from "../../../src/gen/caxton/v1/cluster.ts";
import { call } from "../../api/client.ts";
import type { Json } from "../../api/json.ts";
import { nodes } from "../../api/live.ts";
import { OFTEN_MS, useRead } from "../../api/load.ts";
import { sum } from "../../api/rates.ts";
import { useStore } from "../../api/store.ts";
import { Action } from "../../ui/action.tsx";
import { Command } from "../../ui/command.tsx";
import { bytesText, commandText, NOTHING, wholeNumber } from "../../ui/format.ts";
import { Badge, Card, Facts, Time } from "../../ui/parts.tsx";
import { Loaded } from "../../ui/states.tsx";

type Cluster = Json<ClusterStatus>;

export function Nodes(): VNode {
  const found = useRead<GetClusterResponse>("cluster", {}, OFTEN_MS);
  return (
    <Loaded load={found}>
      {({ cluster: given }) => {
        const cluster = given!;
        const {
          enabled,
          mode,
          leader,
          partitions,
          answeredBy,
          storageUnavailable,
          incompleteCopies,
        } = cluster;
        const open = `${partitions.filter((each) => each.open).length} of ${partitions.length} open`;
        return (
          <>
            <Facts
              facts={{
                Mode: enabled ? mode : "one node",
                Leader: leader ?? "none",
                Partitions: open,
                "Cluster version": cluster.clusterVersion,
                "Answered by": answeredBy,
              }}
            />
            {storageUnavailable && (
              <p class="notice bad">
                The NATS servers have no majority, so nothing can be stored. Start the missing ones.
              </p>
            )}
            {incompleteCopies.length > 0 && (
              <p class="notice">
                The copies of {incompleteCopies.join(", ")} are incomplete. Stop no other node
                meanwhile.
              </p>
            )}
            {cluster.nodes.map((member) => (
              <NodeCard key={member.id} member={member} cluster={cluster} />
            ))}
            <Command text={commandText("cluster status")} />
          </>
        );
      }}
    </Loaded>
  );
}

function NodeCard({
  member,
  cluster,
}: {
  readonly member: Json<ClusterMember>;
  readonly cluster: Cluster;
}): VNode {
  const { id, reachable, leader, draining, trouble, cutFrom } = member;
  const status = useStore(nodes).data?.find(({ nodeId }) => nodeId === id);
  const {
    partitions = [],
    storage,
    process,
    notReady = [],
    warnings = [],
    startedAtMs = 0,
  } = status ?? {};
  const facts = {
    Version: member.version,
    Started: <Time ms={startedAtMs} />,
    Zone: member.zone ?? NOTHING,
    Actors: wholeNumber(sum(partitions, ({ actors }) => actors)),
    Unhandled: wholeNumber(sum(partitions, ({ pendingMessages }) => pendingMessages)),
    Memory: bytesText(process?.rssBytes),
    Storage: storage ? `${bytesText(storage.bytes)} of ${bytesText(storage.bytesMax)}` : NOTHING,
  };
  const problems = [
    ...notReady,
    ...warnings,
    ...(trouble ? [trouble] : []),
    ...cutFrom.map((other) => `It can't reach ${other} directly.`),
  ];
  const tools = (
    <>
      <Badge text={!reachable ? "unreachable" : notReady.length > 0 ? "not ready" : "ready"} />
      {leader && cluster.enabled && <Badge text="leader" />}
      {draining && <Badge text="draining" />}
      {cluster.enabled && reachable && <Drain node={id} isDraining={draining} />}
    </>
  );
  return (
    <Card title={`Node ${id}`} tools={tools}>
      <Facts facts={facts} />
      {problems.map((text) => (
        <p class="notice bad">{text}</p>
      ))}
      <ul class="partitions" aria-label={`Partitions of ${id}`}>
        {cluster.partitions.map((partition) => {
          const [kind, text] = roleOf(id, partition);
          return (
            <li class={kind} title={`Partition ${partition.partition}: ${text}`}>
              {partition.partition}
              <span class="unseen">: {text}</span>
            </li>
          );
        })}
      </ul>
      {cluster.enabled && (
        <p class="quiet">
          Owns {member.partitions}. Filled: owner. Outlined: standby. Yellow: moving.
        </p>
      )}
    </Card>
  );
}

function roleOf(
  node: string,
  { owner, open, nextOwner, standbys }: Json<ClusterPartition>,
): [kind: string, text: string] {
  if (owner === node && nextOwner !== undefined) return ["moving", `moves to ${nextOwner}`];
  if (owner === node) return open ? ["owned", "owner"] : ["moving", "opens"];
  if (nextOwner === node) return ["moving", `comes from ${owner ?? "no node"}`];
  return standbys.includes(node) ? ["standby", "standby"] : ["", "on another node"];
}

function Drain({
  node,
  isDraining,
}: {
  readonly node: string;
  readonly isDraining: boolean;
}): VNode {
  const [verb, label] = isDraining ? ["undrain", "Undrain"] : ["drain", "Drain"];
  const run = async (): Promise<string> => {
    await call(`cluster/nodes/${node}:${verb}`, { body: {} });
    return `Node ${node} ${isDraining ? "gets partitions again" : "gives its partitions away"}.`;
  };
  return (
    <Action
      key={verb}
      label={label}
      title={`${label} node ${node}`}
      permission="server.operate"
      resource="*"
      command={commandText(`cluster ${verb}`, [node])}
      run={run}
    >
      <p>
        {isDraining
          ? "The node gets its share of the partitions again."
          : "The node gives its partitions to the others, for example before maintenance."}
      </p>
    </Action>
  );
}
