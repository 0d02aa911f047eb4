/** The commands `agent versions` and `agent rollback`. */
import type {
  AgentVersion,
  RestoredActors,
  RollBackAgentResponse,
} from "../../src/gen/caxton/v1/release.ts";
import { agentName, versionPrefix } from "../arguments.ts";
import { confirm, withYes, type YesOptions } from "../confirm.ts";
import { type Column, timeText } from "../output.ts";
import { Command, withWatch } from "../session.ts";
import { actorsText, stayingLine } from "../staying-actors.ts";

const COLUMNS: readonly Column<AgentVersion>[] = [
  { title: "VERSION", value: ({ version }) => version.slice(0, 12), isName: true },
  { title: "ROLE", value: (version) => version.role, isStatus: true },
  { title: "ACTORS", value: (version) => version.actors },
  { title: "PINNED", value: (version) => version.pinnedActors },
  { title: "DEPLOYED", value: (version) => timeText(version.deployedAtMs) },
  { title: "REASON", value: (version) => version.reason },
];

interface RollbackOptions extends YesOptions {
  readonly to?: string;
  readonly restore: boolean;
  readonly allowExpiry: boolean;
}

export function versionsCommand(): Command {
  return withWatch(new Command("versions"))
    .description("list the versions that an agent keeps, with their actors")
    .argument("<agent>", "name, or namespace/name")
    .inWatchedSession(async ({ client, printer }, text: string) => {
      printer.rows((await client.releases.listVersions(agentName(text))).versions, COLUMNS);
    });
}

export function rollbackCommand(): Command {
  return withYes(new Command("rollback"))
    .description("take back the newest deployment; actors carry their variables back")
    .argument("<agent>", "name, or namespace/name")
    .option("--to <version>", "another kept version; its first characters suffice", versionPrefix)
    .option("--restore", "give actors the state that they had before their upgrade", false)
    .option("--allow-expiry", "accept a version that removes idle actors sooner", false)
    .inSession(async ({ client, printer }, text: string, options: RollbackOptions) => {
      const { to = "", restore, allowExpiry } = options;
      if (restore) {
        await confirm(`Drop what the actors of ${text} have done since their upgrade?`, options);
      }
      const answer = await client.releases.rollBackAgent({
        ...agentName(text),
        to,
        restore,
        allowExpiry,
      });
      printer.sentence(rollbackLines(text, answer, options), answer);
    });
}

function rollbackLines(
  agent: string,
  answer: RollBackAgentResponse,
  { to, restore }: RollbackOptions,
): string[] {
  const { version, previousVersion, changed, actorsReturning, staying } = answer;
  const [now, before] = [version.slice(0, 12), previousVersion.slice(0, 12)];
  const further = to === undefined ? "; to go back further, name a version with --to" : "";
  const canRestore = !restore && staying.some(({ reason }) => reason === "no-way");
  const mayWait = restore && staying.some(({ reason }) => reason !== "pinned");
  return [
    changed
      ? `${agent} runs version ${now} instead of ${before}`
      : `${agent} runs version ${now} already${further}`,
    `  actors that go to it: ${actorsReturning}`,
    ...(restore ? restoreLines(answer.restore, changed) : []),
    ...staying.map(stayingLine),
    ...(mayWait ? ["  A busy actor begins no new message until it is restored."] : []),
    ...(canRestore
      ? [
          `  To keep their data, deploy a fix. 'caxton agent rollback ${agent} --to ${now} --restore' drops what actors have done since the upgrade.`,
        ]
      : []),
  ];
}

function restoreLines(restore: RestoredActors | undefined, isNew: boolean): string[] {
  if (restore === undefined) {
    return [
      "  The server can't tell which actors were restored. Those without an earlier state keep theirs.",
    ];
  }
  const { restored, unrestored, unrestoredExamples, restoredAtUnpin } = restore;
  const lines = [
    isNew
      ? `  actors that get their earlier state: ${restored}`
      : `  a repeated call restores nothing more; actors that the first one has counted: ${restored}`,
  ];
  if (unrestored === 0) return [...lines, "  all others keep their state"];
  return [
    ...lines,
    `  not restored: ${actorsText(unrestored, unrestoredExamples)}`,
    "  These are pinned or have no earlier state. 'caxton actor revert' takes an actor back to one of its turns.",
    ...(restoredAtUnpin > 0
      ? [`  pinned actors that get their earlier state when you unpin them: ${restoredAtUnpin}`]
      : []),
  ];
}
