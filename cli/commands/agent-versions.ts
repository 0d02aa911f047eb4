/** The commands `agent versions` and `agent rollback`. */
import { Command } from "commander";
import type {
  AgentVersion,
  RollBackAgentResponse,
  StayingActors,
} from "../../src/gen/caxton/v1/release.ts";
import { agentName, versionPrefix } from "../arguments.ts";
import { confirm, withYes, type YesOptions } from "../confirm.ts";
import { type Column, many, timeText } from "../output.ts";
import { inSession, inWatchedSession, withWatch } from "../session.ts";

const COLUMNS: readonly Column<AgentVersion>[] = [
  { title: "VERSION", value: ({ version }) => version.slice(0, 12), isName: true },
  { title: "ROLE", value: (version) => version.role, isStatus: true },
  { title: "ACTORS", value: (version) => version.actors },
  { title: "PINNED", value: (version) => version.pinnedActors },
  { title: "DEPLOYED", value: (version) => timeText(version.deployedAtMs) },
  { title: "REASON", value: (version) => version.reason },
];

const WHY_STAYING: Readonly<Record<string, string>> = {
  pinned: "pinned until 'caxton actor unpin'",
  "open-handler": "until their open handlers have ended",
  timers: "until their timers and other waits have ended",
  "upgrade-failed": "their upgrade has failed; see 'caxton actor inspect'",
  quarantined: "quarantined until 'caxton actor release'",
  suspended: "until the agent is resumed",
};

interface RollbackOptions extends YesOptions {
  readonly to?: string;
  readonly restore: boolean;
}

export function versionsCommand(): Command {
  return withWatch(new Command("versions"))
    .description("list the versions that an agent keeps, with their actors")
    .argument("<agent>", "name, or namespace/name")
    .action((text: string, _: object, own: Command) =>
      inWatchedSession(own, async ({ client, printer }) => {
        printer.rows((await client.releases.listVersions(agentName(text))).versions, COLUMNS);
      }),
    );
}

export function rollbackCommand(): Command {
  return withYes(new Command("rollback"))
    .description("take back the newest deployment; actors carry their variables back")
    .argument("<agent>", "name, or namespace/name")
    .option("--to <version>", "another kept version; its first characters suffice", versionPrefix)
    .option("--restore", "give actors the state that they had before their upgrade", false)
    .action((text: string, options: RollbackOptions, own: Command) =>
      inSession(own, async ({ client, printer }) => {
        const { to = "", restore } = options;
        if (restore) {
          await confirm(`Drop what the actors of ${text} have done since their upgrade?`, options);
        }
        const answer = await client.releases.rollBackAgent({ ...agentName(text), to, restore });
        printer.sentence(rollbackLines(text, answer, options), answer);
      }),
    );
}

function rollbackLines(
  agent: string,
  { version, previousVersion, changed, actorsReturning, staying }: RollBackAgentResponse,
  { to, restore }: RollbackOptions,
): string[] {
  const [now, before] = [version.slice(0, 12), previousVersion.slice(0, 12)];
  const further = to === undefined ? "; to go back further, name a version with --to" : "";
  const canRestore = !restore && staying.some(({ reason }) => reason === "no-way");
  return [
    changed
      ? `${agent} runs version ${now} instead of ${before}`
      : `${agent} runs version ${now} already${further}`,
    `  actors that go to it: ${actorsReturning}`,
    ...staying.map(stayingLine),
    ...(canRestore
      ? [
          `  'caxton agent rollback ${agent} --to ${now} --restore' gives actors their state from before the upgrade.`,
        ]
      : []),
  ];
}

function stayingLine({ version, reason, actors, examples, detail }: StayingActors): string {
  const some = `${examples.join(", ")}${actors > examples.length ? ", …" : ""}`;
  const why = detail || (WHY_STAYING[reason] ?? reason);
  return `  staying on ${version.slice(0, 12)}: ${many(actors, "actor")} (${some}), ${why}`;
}
