/** The list of agents. */
import type { VNode } from "preact";
import type { AgentActivity } from "../../../src/gen/caxton/v1/agent.ts";
import { useKeyScopes } from "../../api/caller.ts";
import type { Json } from "../../api/json.ts";
import { activity, points } from "../../api/live.ts";
import { fullName, latencyMs } from "../../api/rates.ts";
import { useStore } from "../../api/store.ts";
import { Command } from "../../ui/command.tsx";
import {
  bytesText,
  durationText,
  shortNumber,
  shortVersion,
  wholeNumber,
} from "../../ui/format.ts";
import { Badge, Card, Filter, PageHead } from "../../ui/parts.tsx";
import { agentHref, href, route } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Table } from "../../ui/table.tsx";

const AGENTS_MAX = 200;

type Agent = Json<AgentActivity>;

export function AgentsPage(): VNode {
  const { name = "" } = route.value.query;
  return (
    <>
      <PageHead title="Agents" />
      <OwnKeys />
      <Card title="Deployed" tools={<Filter label="Name" name="name" />}>
        <Loaded load={useStore(activity)}>
          {({ agents }) => {
            const found = agents.filter((agent) => fullName(agent).includes(name));
            return (
              <>
                <AgentTable agents={found.slice(0, AGENTS_MAX)} />
                {found.length > AGENTS_MAX && (
                  <p class="quiet">
                    {AGENTS_MAX} of {found.length} are shown. Type a part of a name for the others.
                  </p>
                )}
              </>
            );
          }}
        </Loaded>
      </Card>
    </>
  );
}

export function AgentStatus({ agent: { suspended, rollout } }: { readonly agent: Agent }): VNode {
  return (
    <>
      <Badge text={suspended ? "suspended" : "running"} />{" "}
      {rollout === "running" && <Badge text="rolling out" />}
      {rollout === "paused" && <span class="badge warn">rollout paused</span>}
    </>
  );
}

/** The way to their actors for users who may not view a whole agent. */
export function OwnKeys(): VNode | null {
  const scopes = useKeyScopes();
  if (scopes.length === 0) return null;
  return (
    <Card title="Your keys" tools={<a href="#/attention">What needs attention</a>}>
      <p class="quiet">You may view a part of these agents. Counts and charts leave them out.</p>
      <ul class="items">
        {scopes.map(({ namespace, agent, keyPrefix: key }) => (
          <li>
            <a class="name" href={href(["agents", namespace, agent, "actors"], { key })}>
              {namespace}/{agent}/{key}
            </a>
          </li>
        ))}
      </ul>
    </Card>
  );
}

export function AgentTable({ agents }: { readonly agents: readonly Agent[] }): VNode {
  const rates = useStore(points).at(-1)?.rates;
  const bounds = activity.value.data?.latencyBoundsSeconds ?? [];
  const of = (agent: Agent) => rates?.get(fullName(agent));
  const columns: readonly Column<Agent>[] = [
    ["Agent", (agent) => <a href={agentHref(fullName(agent))}>{fullName(agent)}</a>],
    ["Status", (agent) => <AgentStatus agent={agent} />],
    ["Version", ({ version }) => <code>{shortVersion(version)}</code>],
    ["Actors", ({ actors }) => wholeNumber(actors), "number"],
    ["Messages/s", (agent) => shortNumber(of(agent)?.handled), "number"],
    ["Failures/s", (agent) => shortNumber(of(agent)?.failed), "number"],
    ["p99", (agent) => durationText(latencyMs([of(agent) ?? []].flat(), bounds, 0.99)), "number"],
    ["Memory", ({ memoryBytes }) => bytesText(memoryBytes), "number"],
  ];
  const empty =
    useKeyScopes().length > 0 ? (
      "There is no such agent that you may view as a whole."
    ) : (
      <>
        <p>There is no such agent that you may view. This deploys a first one:</p>
        <Command text="caxton agent init hello && caxton agent deploy hello" />
      </>
    );
  return <Table label="Agents" rows={agents} keyOf={fullName} columns={columns} empty={empty} />;
}
