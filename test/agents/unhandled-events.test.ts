/** An outside event that was accepted is handled, or becomes a dead letter. */
import { expect, test } from "vitest";
import type { DeadLetter } from "../../src/actors/contract/actors.ts";
import { lettersIn, ShardDriver } from "../support/shard-driver.ts";
import { deployFiles } from "./probes.ts";

const DAY_MS = 86_400_000;

const claims = (label: string) => `import { TerminalError } from "caxton";
  let seen = "";
  export const exportState = () => seen;
  export function importState(state) { seen = state; }
  export async function onMessage({ text }, ctx) {
    if (text === "") return "${label}" + seen;
    const events = [0, 1].map(() => ctx.event("answer", { timeoutMs: ${DAY_MS} }));
    ctx.reply(events.map(({ path }) => path).join());
    const first = await Promise.race(events.map(({ message }) => message));
    if (first.text === "bug") throw new Error("bug");
    if (first.text === "denied") throw new TerminalError("denied");
    seen += " " + first.text;
  }`;
const CLAIM = { agent: "default/claims", actor: "default/claims/a" };
const claimBuilds = new Map<string, ReturnType<typeof deployFiles>>();

/** Returns an actor that was upgraded from A to B, and waits for the first of two events. */
async function waitingClaim(version = 8, attemptsMax = 1) {
  const build = async (label: string) => {
    if (!claimBuilds.has(label))
      claimBuilds.set(label, deployFiles(new Map([["index.ts", claims(label)]])));
    const spec = `reentrant: true, attemptsMax: ${attemptsMax}, upgrade: {drainMs: 1000}`;
    const wasm = await claimBuilds.get(label)!;
    return { name: "claims", wasm, guestKind: "quickjs", spec } as const;
  };
  const { agent, actor } = CLAIM;
  const driver = new ShardDriver([await build("A")]);
  const deploy = (revision: number, restore = false) => {
    const more = { atMs: driver.nowMs, ...(restore && { restore }) };
    driver.control({ kind: "deploy", agent, revision, resetMemory: false, ...more });
  };
  driver.control({ kind: "cluster-version", version });
  driver.ask(actor, "");
  deploy(driver.announce([await build("B")])[0]!);
  const [yes = "", no = ""] = driver.ask(actor, "wait")!.text!.split(",");
  driver.control({ kind: "suspend", agent, reason: "" });
  const post = (path: string, text: string, sender?: string) => {
    const id = driver.post(path, text, sender);
    driver.settle();
    const { kind, code } = driver.told.find(({ requestId }) => requestId === id)!;
    return code ?? kind;
  };
  const resume = () => {
    driver.control({ kind: "resume", agent });
    driver.settle();
  };
  const passDeadline = () => {
    driver.settle();
    driver.nowMs += 2000;
    driver.tick();
  };
  /** Returns the contents of the events' letters, which a recovery must find too. */
  const unhandled = () => {
    const letters = lettersIn(driver) as DeadLetter[];
    driver.restart();
    expect(lettersIn(driver)).toEqual(letters);
    const ofEvents = letters.filter(({ code }) => code === "EVENT_NOT_HANDLED");
    return ofEvents.map(({ message }) => Buffer.from(message.content).toString());
  };
  return { driver, yes, no, deploy, post, resume, passDeadline, unhandled };
}

test.for([
  ["has lost a race", 8, "yes", "client", ["no"]],
  ["has a failed handler", 8, "bug", "client", ["bug", "no"]],
  ["is rejected by its handler", 8, "denied", "client", ["no"]],
  ["comes from the node", 8, "yes", "node", []],
  ["comes below cluster version 8", 7, "yes", "client", []],
] as const)(
  "the dead letters of an accepted event that %s",
  async ([, version, first, by, left]) => {
    const { yes, no, post, resume, unhandled } = await waitingClaim(version);
    expect([post(yes, first), post(no, "no", by)]).toEqual(["accepted", "accepted"]);
    resume();
    expect(unhandled()).toEqual(left);
  },
);

test("an event that loses a race at any moment is refused or leaves a dead letter", async () => {
  const outcomes = new Set<string>();
  for (let steps = 0; steps < 8; steps++) {
    const { driver, yes, no, post, unhandled } = await waitingClaim();
    post(yes, "yes");
    driver.control({ kind: "resume", agent: CLAIM.agent });
    for (let step = 0; step < steps; step++) driver.step();
    outcomes.add([post(no, "no"), ...unhandled()].join());
  }
  expect([...outcomes]).toEqual(["accepted,no", "EVENT_NOT_FOUND"]);
});

test("an event that arrives before the deadline runs before the upgrade, and new messages after it", async () => {
  const { driver, yes, no, deploy, post, resume, passDeadline, unhandled } = await waitingClaim();
  deploy(1);
  driver.submit(CLAIM.actor, "wait");
  post(yes, "early");
  passDeadline();
  post(no, "late");
  resume();
  expect(driver.ask(CLAIM.actor, "")?.text).toBe("A early");
  expect(lettersIn(driver)).toHaveLength(1);
  expect(unhandled()).toEqual(["late"]);
});

test("the retries of an answer do not delay an upgrade beyond its deadline", async () => {
  const { driver, yes, deploy, post, resume, passDeadline, unhandled } = await waitingClaim(8, 100);
  deploy(1);
  post(yes, "bug");
  passDeadline();
  resume();
  passDeadline();
  expect(driver.ask(CLAIM.actor, "")?.text).toBe("A");
  expect(unhandled()).toEqual(["bug"]);
});

test.for(["reset", "upgrade", "restore", "restore after its turn"])(
  "an accepted event leaves a dead letter: %s",
  async (end) => {
    const { driver, yes, deploy, post, resume, passDeadline, unhandled } = await waitingClaim();
    if (end !== "reset") deploy(1, end !== "upgrade");
    if (end !== "restore after its turn") passDeadline();
    expect(post(yes, "yes")).toBe("accepted");
    if (end === "reset") driver.control({ kind: "reset", actor: CLAIM.actor });
    resume();
    passDeadline();
    expect(driver.ask(CLAIM.actor, "")?.text).not.toContain("yes");
    expect(unhandled()).toEqual(["yes"]);
  },
);
