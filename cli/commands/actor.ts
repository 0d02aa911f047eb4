import { Option } from "commander";
import type { Actor, ActorOrder, ActorStatus } from "../../src/gen/caxton/v1/actor.ts";
import type { PastPoint } from "../../src/gen/caxton/v1/past_point.ts";
import { positiveInteger, versionPrefix } from "../arguments.ts";
import { confirm, withYes, type YesOptions } from "../confirm.ts";
import { type Column, timeText } from "../output.ts";
import { collectPages } from "../paging.ts";
import { pastPoint, POINT_FORMS } from "../past-point.ts";
import { enumName } from "../plain.ts";
import { Command, withWatch } from "../session.ts";
import { evalCommand, printVariables } from "./actor-eval.ts";
import { exportCommand } from "./actor-export.ts";
import { findCommand } from "./actor-find.ts";
import { historyCommand } from "./actor-history.ts";
import { replayCommand } from "./actor-replay.ts";
import { addActorDelete } from "./actor-delete.ts";
import { addForkCommand, addRevertCommand } from "./actor-revert.ts";

const ROWS_DEFAULT = 1000;

const RESTORES =
  ". A rollback with --restore gives it its earlier state, and it loses what it has done since its upgrade";

const STATUSES: Readonly<Record<string, ActorStatus>> = {
  idle: "ACTOR_STATUS_IDLE",
  ready: "ACTOR_STATUS_READY",
  open: "ACTOR_STATUS_OPEN",
  backoff: "ACTOR_STATUS_BACKOFF",
  quarantined: "ACTOR_STATUS_QUARANTINED",
  recovering: "ACTOR_STATUS_RECOVERING",
  held: "ACTOR_STATUS_QUARANTINED",
};

const ORDERS: Readonly<Record<string, ActorOrder>> = {
  newest: "ACTOR_ORDER_NEWEST",
  oldest: "ACTOR_ORDER_OLDEST",
};

const COLUMNS: readonly Column<Actor>[] = [
  { title: "ADDRESS", value: (actor) => actor.address, isName: true },
  { title: "STATUS", value: (actor) => enumName(actor.status), isStatus: true },
  { title: "PARTITION", value: (actor) => actor.partition },
  { title: "TURNS", value: (actor) => actor.turns },
  { title: "MAILBOX", value: (actor) => actor.mailboxMessages },
  { title: "RESTARTS", value: (actor) => actor.restarts },
  { title: "KEYS", value: (actor) => actor.stateKeys, wide: true },
  { title: "STATE-BYTES", value: (actor) => actor.stateBytes, wide: true },
  { title: "MEMORY-BYTES", value: (actor) => actor.memoryBytes, wide: true },
  { title: "TIMERS", value: (actor) => actor.timers, wide: true },
  { title: "ATTEMPTS", value: (actor) => actor.attempts, wide: true },
  { title: "VERSION", value: (actor) => actor.version.slice(0, 12), wide: true },
  { title: "FRAME", value: (actor) => actor.frame, wide: true },
  { title: "REASON", value: (actor) => actor.reason, wide: true },
  { title: "LAST-ACTIVE", value: (actor) => timeText(actor.lastActiveMs) },
];

/** Facts that most actors don't have. */
const VERSION_FACTS: readonly Column<Actor>[] = [
  { title: "PINNED", value: (actor) => (actor.pinned ? "yes" : "") },
  { title: "UPGRADE-WAITS-FOR", value: (actor) => actor.upgradeWaitsFor },
  { title: "UPGRADE-FAILED", value: (actor) => actor.upgradeFailure },
  {
    title: "RESTORABLE-UNTIL",
    value: ({ restorableUntilMs: ms }) => (ms === 0 ? "" : new Date(ms).toISOString()),
  },
];

interface ActorListOptions {
  readonly namespace: string;
  readonly agent: string;
  readonly keyPrefix: string;
  readonly status?: string;
  readonly order?: string;
  readonly limit: number;
}

interface InspectOptions {
  readonly variables: boolean;
  readonly at?: PastPoint;
}

export function actorCommand(): Command {
  const command = new Command("actor").description(
    "inspect actors and their past, and change them",
  );
  withWatch(command.command("list"))
    .description("list actors")
    .option("--namespace <namespace>", "only this namespace", "")
    .option("--agent <name>", "only this agent", "")
    .option("--key-prefix <text>", "only keys that begin with this; needs --agent", "")
    .addOption(
      new Option(
        "--status <status>",
        "only actors with this status; held is a deprecated name of quarantined",
      ).choices(Object.keys(STATUSES)),
    )
    .addOption(
      new Option("--order <order>", "sort by the last activity, beginning with these").choices(
        Object.keys(ORDERS),
      ),
    )
    .option("--limit <n>", "maximum number of rows", positiveInteger, ROWS_DEFAULT)
    .inWatchedSession(async ({ client, printer }, options: ActorListOptions) => {
      const { agent, keyPrefix } = options;
      // Keys belong to one agent.
      const namespace = options.namespace || (keyPrefix === "" ? "" : "default");
      const status = STATUSES[options.status ?? ""] ?? "ACTOR_STATUS_UNSPECIFIED";
      const order = ORDERS[options.order ?? ""];
      const rows = await collectPages(options.limit, async (pageSize, pageToken) => {
        const request = { namespace, agent, keyPrefix, status, order, pageSize, pageToken };
        const page = await client.actors.listActors(request);
        return { items: page.actors, nextPageToken: page.nextPageToken };
      });
      printer.rows(rows, COLUMNS);
    });
  addAddressCommands(command);
  for (const each of [
    historyCommand(),
    evalCommand(),
    replayCommand(),
    exportCommand(),
    findCommand(),
  ]) {
    command.addCommand(each);
  }
  addRevertCommand(command);
  addForkCommand(command);
  addActorDelete(command);
  return command;
}

function addAddressCommands(command: Command): void {
  const argument = ["<address>", "namespace/agent/key; without a key: default"] as const;
  withWatch(command.command("inspect"))
    .description("show one actor, and the messages of its open handlers")
    .argument(...argument)
    .option("--variables", "show its variables, key-value state and timers instead", false)
    .option("--at <point>", `show these not now, but after ${POINT_FORMS}`, pastPoint)
    .inWatchedSession(async (session, address: string, { variables, at }: InspectOptions) => {
      if (variables || at !== undefined) return printVariables(session, address, at);
      const { client, printer } = session;
      const { actor, waits } = await client.actors.getActor({ address });
      const handlers = waits.filter(({ kind }) => kind === "WAIT_KIND_HANDLER");
      const tasks = waits.filter(({ kind }) => kind === "WAIT_KIND_TASK");
      printer.facts({ ...actor!, waits }, [
        ...COLUMNS,
        ...VERSION_FACTS.filter(({ value }) => value(actor!) !== ""),
        ...handlers.map(({ messageId, name }) => ({
          title: "HANDLER",
          value: () => `${messageId} from ${name}`,
        })),
        ...[...Map.groupBy(tasks, ({ name }) => name)].map(([queue, { length }]) => ({
          title: "TASKS",
          value: () => `${length} in the queue ${queue}`,
        })),
      ]);
    });
  command
    .command("pin")
    .description("keep an actor on a version, whatever is deployed")
    .argument(...argument)
    .option("--version <version>", "a kept version (default: the one it runs)", versionPrefix)
    .inSession(
      async ({ client, printer }, address: string, { version = "" }: { version?: string }) => {
        const { actor, restores } = await client.releases.pinActor({ address, version });
        const runs = actor!.version.startsWith(version);
        const to = runs
          ? actor!.version.slice(0, 12)
          : `${version}, and gets it with its next message`;
        printer.sentence(
          `${actor!.address} is pinned to version ${to}${restores ? RESTORES : ""}`,
          actor,
        );
      },
    );
  command
    .command("unpin")
    .description("let a pinned actor follow the deployments again")
    .argument(...argument)
    .inSession(async ({ client, printer }, address: string) => {
      const { actor, restores } = await client.releases.unpinActor({ address });
      printer.sentence(`${actor!.address} is not pinned${restores ? RESTORES : ""}`, actor);
    });
  command
    .command("release")
    .description("let a quarantined actor continue from its last committed turn")
    .argument(...argument)
    .inSession(async ({ client, printer }, address: string) => {
      const { actor } = await client.actors.releaseActor({ address });
      printer.sentence(`${actor!.address} is released`, actor);
    });
  withYes(command.command("reset"))
    .description(
      "drop an actor's memory and the timers of its callbacks; keeps its key-value state and mailbox",
    )
    .argument(...argument)
    .inSession(async ({ client, printer }, address: string, options: YesOptions) => {
      await confirm(`Drop the memory and the timers of ${address}?`, options);
      const { actor } = await client.actors.resetActor({ address });
      printer.sentence(`${actor!.address} is reset`, actor);
    });
}
