/** What a restore does with the revocations and erasures that followed its time. The tests build on each other. */
import { truncateSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { ArchiveRestore } from "../../src/backup/restore/archive-restore.ts";
import { CaxtonError } from "../../src/base/errors.ts";
import { removeFolders, temporaryFolder } from "../integration/nats/support.ts";
import { runCommand } from "../support/command-line.ts";
import { startServerProcess } from "../support/server.ts";
import { agentManifest, Callers, OPERATOR_TOKEN, WITH_OPERATOR } from "../support/teams.ts";
import { until } from "../support/until.ts";
import { fixtureModule } from "../support/wire.ts";
import { archiveAt, objectsIn } from "./archive-folder.ts";
import { restore, toTime } from "./restore-support.ts";

const folder = temporaryFolder();
const url = join(folder, "archive");
const ARCHIVING = [`backup.url=${url}`, "backup.intervalMs=50"];
const ERASED = "default/adder/Zoë 1";
const secrets: Record<string, string> = {};
let beforeMs: number;
let laterMs: number;
/** Timeline 1, where the erased actors live on. */
let undone: { output: string; isLeaverBack: boolean; atMs: number };
/** A time on timeline 2, which has erased them again. */
let repeatedMs: number;

async function start(
  name: string,
  sets: string[] = [],
  env: Record<string, string> = WITH_OPERATOR,
) {
  const server = await startServerProcess({ directory: join(folder, name), sets, env });
  const callers = new Callers(server);
  const caxton = async (...args: string[]) => {
    const login = { CAXTON_ENDPOINT: server.endpoint, CAXTON_TOKEN: OPERATOR_TOKEN };
    const { code, stdout, stderr } = await runCommand(args, login);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const works = (name: string) =>
    callers
      .with(secrets[name])
      .agents.listAgents({})
      .then(
        () => true,
        () => false,
      );
  const stop = () => (callers.close(), server.dispose());
  return { callers, admin: callers.admin, caxton, works, stop };
}

async function archivedNow(index: number): Promise<number> {
  const archive = await archiveAt(url);
  const endMs = async (): Promise<number> => {
    const timeline = (await archive.timelines().catch(() => []))[index];
    return (timeline && (await archive.reader(timeline).span()))?.toMs ?? 0;
  };
  // A timeline begins a moment after the start.
  await until(async () => (await endMs()) > 0);
  const nowMs = Date.now();
  // Records may include the changes of the next half second.
  await until(async () => (await endMs()) > nowMs + 1000);
  return nowMs;
}

async function restoreTo(name: string, ...more: string[]): Promise<string> {
  const target = ["--to-directory", join(folder, name)];
  const { code, output } = await restore(["--from", url, ...toTime(beforeMs), ...target, ...more]);
  expect(code, output).toBe(0);
  return output;
}

async function dryRunOf(index: number, atMs: number): Promise<string> {
  const { id } = (await (await archiveAt(url)).timelines())[index]!;
  return restoreTo("dry", "--dry-run", "--timeline", id, ...toTime(atMs));
}

beforeAll(async () => {
  const { callers, admin, caxton, stop } = await start("original", ARCHIVING);
  for (const agent of ["default/adder", "default/gone", "default/unerased"]) {
    const source = { $case: "module", value: fixtureModule("adder") } as const;
    await admin.deploy({ manifest: agentManifest(agent), source });
  }
  await admin.ask(ERASED, "1");
  await admin.actors.deleteActor({ address: ERASED });
  await Promise.all(
    [ERASED, "default/adder/kept", "default/gone/a"].map((to) => admin.ask(to, "5")),
  );
  await caxton("auth", "role", "set", "support", "agents.view", "contents.read");
  for (const name of ["leaver", "stayer"])
    secrets[name] = await callers.token(name, "support", "*");
  await caxton("auth", "grant", "token:stayer", "operator", "default");
  beforeMs = await archivedNow(0);

  await caxton("auth", "token", "revoke", "leaver");
  await caxton("auth", "revoke-grant", "token:stayer", "operator", "default");
  await caxton("auth", "role", "set", "support", "agents.view");
  secrets["newcomer"] = await callers.token("newcomer", "viewer", "*");
  await admin.ask("default/adder/short-lived", "1");
  for (const address of [ERASED, "default/adder/short-lived"])
    await admin.actors.deleteActor({ address });
  await admin.agents.deleteAgent({ namespace: "default", name: "gone", erase: true });
  await admin.agents.deleteAgent({ namespace: "default", name: "unerased" });
  laterMs = await archivedNow(0);
  await stop();
});

beforeAll(async () => {
  const output = await restoreTo("undone", "--undo-revocations");
  const { works, stop } = await start("undone", ARCHIVING);
  undone = { output, isLeaverBack: await works("leaver"), atMs: await archivedNow(1) };
  await stop();
});

afterAll(removeFolders);

test("brings revoked access back only on request, and says so", () => {
  expect(undone.output).toContain("are valid again:\n  token leaver\n");
  expect(undone.isLeaverBack).toBe(true);
});

test("keeps later revocations, names later erasures, and repeats them on request", async () => {
  const said = [
    "  token leaver\n  role operator of token:stayer in default\n  permission contents.read of role support\n",
    `  ${ERASED}\n  default/adder/short-lived\n  default/gone\n`,
  ];
  for (const output of [await restoreTo("restored", "--dry-run"), await restoreTo("restored")]) {
    for (const part of said) expect(output).toContain(part);
    expect(output).not.toMatch(/unerased|damaged/);
  }
  const { callers, admin, caxton, works, stop } = await start("restored", ARCHIVING);
  onTestFinished(stop);
  expect(await Promise.all(["leaver", "stayer", "newcomer"].map(works))).toEqual([
    false,
    true,
    false,
  ]);
  await expect(
    callers.with(secrets["stayer"]).state.listState({ address: ERASED }),
  ).rejects.toMatchObject({
    code: "PERMISSION_DENIED",
  });
  expect(await caxton("backup", "resume", "--dry-run")).toContain(said[1]);
  // A restore to a time after the first erasure must not erase a new actor with that address.
  const restoreLater = async () => {
    repeatedMs = await archivedNow(2);
    return restoreTo("after", "--dry-run", ...toTime(laterMs));
  };
  await admin.actors.deleteActor({ address: ERASED });
  expect(await restoreLater()).not.toContain("erased later");
  await caxton("backup", "resume", "--erase", "--yes");
  const { actors } = await admin.actors.listActors({});
  expect(actors.map(({ address }) => address)).toEqual(["default/adder/kept"]);
  expect(await caxton("agent", "list")).not.toContain("gone");
  expect(await caxton("backup", "resume", "--dry-run")).not.toContain("erased");

  await caxton("auth", "token", "revoke", "stayer", "--even-last");
  await admin.actors.deleteActor({ address: "default/adder/kept" });
  expect(await restoreLater()).toMatch(/erases them again:\n {2}default\/adder\/kept\n$/);
  // This time lacks the erasure that was repeated, although it has an older one of that address.
  expect(await dryRunOf(1, undone.atMs)).toContain(`  ${ERASED}\n`);
});

test("keeps the revocations of a later timeline, and opens no server by them", async () => {
  expect(await restoreTo("second")).toContain("  token stayer\n");
  const { works, stop } = await start("second", [], {});
  onTestFinished(stop);
  expect([await works("stayer"), await works("anonymous")]).toEqual([false, false]);
});

test("keeps the revocations of a timeline that began from an earlier time, and nothing else of it", async () => {
  const output = await restoreTo("third", "--dry-run", ...toTime(laterMs));
  expect(output).toContain("  token stayer\n");
  expect(output).not.toMatch(/newcomer|role support/);
});

test("fails if another timeline can't be reached", async () => {
  const archive = await archiveAt(url);
  const timelines = await archive.timelines();
  vi.spyOn(archive, "timelines").mockResolvedValue(timelines);
  const error = new CaxtonError("ARCHIVE_UNAVAILABLE");
  vi.spyOn(archive.objects.bucket, "list").mockRejectedValueOnce(error);
  const wish = { timeline: timelines[1]!.id, toMs: undone.atMs, progress: () => undefined };
  await expect(ArchiveRestore.open(archive, wish)).rejects.toBe(error);
});

test("says at the restore and at the resumption that damage hides later changes", async () => {
  const archive = await archiveAt(url);
  const ended = (await archive.timelines())[1]!;
  truncateSync(
    join(
      url,
      objectsIn(url).findLast((name) => name.includes(`${ended.id}/log/`))!,
    ),
  );
  expect(await dryRunOf(2, repeatedMs)).not.toContain("damaged");
  const { toMs } = (await archive.reader(ended).span())!;
  const said = `archive after ${new Date(toMs).toISOString()} is damaged`;
  expect(await restoreTo("damaged")).toContain(said);
  const { caxton, stop } = await start("damaged");
  onTestFinished(stop);
  expect(await caxton("backup", "resume", "--erase", "--yes")).toContain(said);
});
