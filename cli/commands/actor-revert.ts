/** The commands `actor revert` and `actor fork`. */
import type {
  CopiedState,
  LastingEffect,
  RevertActorResponse,
} from "../../src/gen/caxton/v1/actor.ts";
import type { PastPoint } from "../../src/gen/caxton/v1/past_point.ts";
import { wholeNumber } from "../arguments.ts";
import { requireConfirmation, withYes, type YesOptions } from "../confirm.ts";
import { type Column, many, type Printer, tableLines, timeText } from "../output.ts";
import { pastPoint, POINT_FORMS } from "../past-point.ts";
import type { Command } from "../session.ts";

const ADDRESS = ["<address>", "namespace/agent/key; without a key: default"] as const;

const COLUMNS: readonly Column<LastingEffect>[] = [
  { title: "TURN", value: (effect) => effect.turn },
  { title: "TIME", value: (effect) => timeText(effect.atMs) },
  { title: "KIND", value: (effect) => effect.kind.split("_").at(-1)!.toLowerCase() },
  { title: "ID", value: (effect) => effect.messageId },
  { title: "TO", value: (effect) => effect.target },
];

interface RevertOptions extends YesOptions {
  readonly to: PastPoint;
  readonly dryRun: boolean;
  readonly ifTurn?: number;
}

export function addRevertCommand(parent: Command): void {
  withYes(parent.command("revert"))
    .description("give an actor the memory, key-value state and timers of an earlier turn")
    .argument(...ADDRESS)
    .requiredOption("--to <point>", POINT_FORMS, pastPoint)
    .option("--dry-run", "only list what would stay done", false)
    .option("--if-turn <n>", "only if this is still the actor's newest turn", wholeNumber)
    .inSession(async ({ client, printer }, address: string, options: RevertOptions) => {
      const { to, dryRun, ifTurn, yes } = options;
      let result = await client.actors.revertActor({ address, to, ifTurn, dryRun: true });
      const shown = result;
      if (!shown.duplicate) printPlan(printer, address, shown);
      if (dryRun && !shown.duplicate) {
        printer.sentence("Nothing was changed, because this is a dry run.", shown);
        return;
      }
      if (!shown.duplicate) {
        await requireConfirmation(`Revert ${address}?`, options);
        const seen = ifTurn ?? (yes ? undefined : shown.newestTurn);
        result = await client.actors.revertActor({
          address,
          to,
          ifTurn: seen,
          ifIncarnation: shown.actor?.incarnation,
        });
      }
      if (result.newestTurn !== shown.newestTurn) printPlan(printer, address, result);
      printer.sentence(revertedLines(address, result), result);
    });
}

function printPlan(printer: Printer, address: string, plan: RevertActorResponse): void {
  if (printer.isForPrograms) return;
  const { sends, events, httpCalls, tasks, replies, effects, openHandlers, openAsks } = plan;
  const copied = plan.copied!;
  const taken = many(Math.max(0, plan.newestTurn - copied.turn), "turn");
  const alsoReset =
    plan.undoAtMs !== undefined && plan.undoAtMs > copied.atMs ? " and a reset or restore" : "";
  const done = [many(sends, "send"), many(events, "event"), many(httpCalls, "HTTP call")];
  if (tasks > 0) done.push(many(tasks, "task"));
  const left = sends + events + httpCalls + tasks - effects.length;
  printer.lines([
    `A revert of ${address} to turn ${copied.turn} (${timeText(copied.atMs)}) takes back ${taken}${alsoReset}.`,
    `These stay done: ${done.join(", ")} and ${replies} ${replies === 1 ? "reply" : "replies"}.`,
    ...(left > 0
      ? [`The list leaves out the oldest ${left}; 'caxton actor history' has all.`]
      : []),
  ]);
  if (effects.length > 0) printer.drawn(tableLines(effects, COLUMNS));
  const lines = [...upgradeLines(copied)];
  if (copied.overdueTimers > 0)
    lines.push(`Timers that are overdue and fire at once: ${copied.overdueTimers}.`);
  if (openHandlers > 0)
    lines.push(`Open handlers that fail and leave dead letters: ${openHandlers}.`);
  if (openAsks > 0)
    lines.push(`Open asks, calls and waits whose answers are dropped: ${openAsks}.`);
  printer.lines(lines);
}

function upgradeLines({ upgradedFrom }: CopiedState): string[] {
  if (upgradedFrom === "") return [];
  return [`The state is upgraded from version ${upgradedFrom.slice(0, 12)}.`];
}

function revertedLines(address: string, result: RevertActorResponse): string[] {
  const { copied, duplicate, newestTurn, undoTurn, undoAtMs } = result;
  const to = undoAtMs === undefined ? undoTurn : new Date(undoAtMs).toISOString();
  const undo =
    undoTurn === newestTurn
      ? "To undo it"
      : "The actor was busy. To return to its last turn at rest";
  return [
    `${address} ${duplicate ? "was already" : "is"} reverted to turn ${copied!.turn}. The revert is its turn ${newestTurn + 1}.`,
    `${undo}: caxton actor revert ${shellWord(address)} --to ${to}`,
  ];
}

export function addForkCommand(parent: Command): void {
  parent
    .command("fork")
    .description("create an actor with the memory, key-value state and timers of another one")
    .argument(...ADDRESS)
    .argument("<key>", "key of the new actor, in the same agent")
    .option("--at <point>", `${POINT_FORMS} (default: now)`, pastPoint)
    .option("--release", "let its timers run; otherwise a fork with timers is quarantined", false)
    .inSession(
      async (
        { client, printer },
        address: string,
        key: string,
        options: { at?: PastPoint; release: boolean },
      ) => {
        const result = await client.actors.forkActor({ address, key, ...options });
        const [copied, fork] = [result.copied!, [...address.split("/", 2), key].join("/")];
        const lines = [
          `${fork} is ${result.duplicate ? "already " : ""}a fork of ${address} after turn ${copied.turn}.`,
          ...upgradeLines(copied),
        ];
        if (result.actor!.status === "ACTOR_STATUS_QUARANTINED") {
          const timers = `${many(copied.timers, "timer")} (${copied.overdueTimers} overdue)`;
          lines.push(
            `It has ${timers}, so it is quarantined. To let it run: caxton actor release ${shellWord(fork)}`,
          );
        }
        printer.sentence(lines, result);
      },
    );
}

/** Quotes a text for a shell. Keys of actors can have any characters. */
function shellWord(text: string): string {
  return /^[\w./:@+=-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
