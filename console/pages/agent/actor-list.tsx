/** Lists of actors, in the order of their addresses or of their last activity. */
import type { VNode } from "preact";
import type { Actor, ListActorsResponse } from "../../../src/gen/caxton/v1/actor.ts";
import { call, type Query } from "../../api/client.ts";
import type { Json } from "../../api/json.ts";
import { SELDOM_MS, useLoad } from "../../api/load.ts";
import { Command } from "../../ui/command.tsx";
import { bytesText, commandText, headline, shortVersion, wholeNumber } from "../../ui/format.ts";
import { Badge, Card, Filter, Party, Time } from "../../ui/parts.tsx";
import { actorHref, route } from "../../ui/route.ts";
import { Loaded } from "../../ui/states.tsx";
import { type Column, Pager, Table } from "../../ui/table.tsx";
import { Release } from "../actor/actions.tsx";

const PAGE_SIZE = 50;
const STATUSES = ["idle", "ready", "open", "backoff", "quarantined", "recovering"];

const addressOf = ({ address }: Json<Actor>): string => address;

const COLUMNS: readonly Column<Json<Actor>>[] = [
  [
    "Key",
    ({ address }) => (
      <a class="name" href={actorHref(address)}>
        {address.split("/").slice(2).join("/")}
      </a>
    ),
  ],
  ["Status", ({ status }) => <Badge text={status} />],
  ["Version", ({ version }) => <code>{shortVersion(version)}</code>],
  ["Last active", ({ lastActiveMs }) => <Time ms={lastActiveMs} />],
  ["Turns", ({ turns }) => wholeNumber(turns), "number"],
  ["Mailbox", ({ mailboxMessages }) => wholeNumber(mailboxMessages), "number"],
  ["Timers", ({ timers }) => wholeNumber(timers), "number"],
  ["Memory", ({ memoryBytes }) => bytesText(memoryBytes || undefined), "number"],
];

function troubleOf({ reason, upgradeFailure, nearMemoryLimit }: Json<Actor>): string | undefined {
  return reason ?? upgradeFailure ?? (nearMemoryLimit ? "has used most of its memory" : undefined);
}

const TROUBLE_COLUMNS: readonly Column<Json<Actor>>[] = [
  ["Actor", ({ address }) => <Party address={address} />],
  ["Reason", (actor) => <span class="lines">{headline(troubleOf(actor))}</span>],
  ["Mailbox", ({ mailboxMessages }) => wholeNumber(mailboxMessages), "number"],
  [
    "Actions",
    ({ address, status }) => status === "quarantined" && <Release address={address} />,
    "buttons",
  ],
];

function list(query: Query, signal: AbortSignal): Promise<Json<ListActorsResponse>> {
  return call<ListActorsResponse>("actors", {
    query: { ...query, sorted: true, pageSize: PAGE_SIZE },
    signal,
  });
}

export function ActorList({
  namespace,
  agent,
}: Readonly<Record<"namespace" | "agent", string>>): VNode {
  const { key: keyPrefix, status, order, page: pageToken } = route.value.query;
  const query = { namespace, agent, keyPrefix, status, order, pageToken };
  const found = useLoad([query], (signal) => list(query, signal), SELDOM_MS);
  const empty = (
    <>
      No actor matches. The first message to a key creates its actor:{" "}
      <a href={actorHref(`${namespace}/${agent}/${keyPrefix ?? "default"}`)}>send one</a>.
    </>
  );
  return (
    <Card
      title="Actors"
      tools={
        <>
          <Filter label="Start of the key" name="key" />
          <Filter label="Status" name="status" choices={STATUSES} />
          <Filter label="First by activity" name="order" choices={["newest", "oldest"]} />
        </>
      }
    >
      <Loaded load={found}>
        {({ actors, nextPageToken }) => (
          <>
            <Table label="Actors" rows={actors} keyOf={addressOf} columns={COLUMNS} empty={empty} />
            <Pager next={nextPageToken} />
          </>
        )}
      </Loaded>
      <Command
        text={commandText("actor list", [], {
          namespace,
          agent,
          "key-prefix": keyPrefix,
          status,
          order,
        })}
      />
    </Card>
  );
}

/** Shows the first page. A change of `count` loads it again. */
export function TroubledActors({
  query,
  count,
}: {
  readonly query: Query;
  readonly count: number;
}): VNode {
  return (
    <Loaded load={useLoad([count], (signal) => list(query, signal), SELDOM_MS)}>
      {({ actors, nextPageToken }) => (
        <>
          <Table
            label="Actors"
            rows={actors}
            keyOf={addressOf}
            columns={TROUBLE_COLUMNS}
            empty="There are none."
          />
          {nextPageToken && (
            <p class="quiet">
              These are the first {PAGE_SIZE}. The others follow as you mend them.
            </p>
          )}
        </>
      )}
    </Loaded>
  );
}
