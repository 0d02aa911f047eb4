/**
 * An operator who upgrades, rolls out and rolls back the diaries, and sets their flag, while the server crashes. A step without
 * an answer is repeated after the restart. The next step begins when every actor has shown the result.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { SetFlagRequest } from "../../src/gen/caxton/v1/flag.ts";
import { manifest, type Wire, WireError } from "../support/wire.ts";
import { Diaries, DIARY, diarySource, type Expected, FLAG, untilDead } from "./diaries.ts";

type Change = "upgrade" | "flag" | "rollback" | "restore" | "good rollout" | "bad rollout";

/** Points at which the server is killed, with the changes that pass them. */
export const RELEASE_POINTS = {
  "while actors are upgraded": ["upgrade"],
  "any moment of a release": ["restore", "bad rollout", "rollback", "good rollout", "flag"],
  "rollback.after-record": ["rollback", "restore"],
  "rollout.after-verdict": ["good rollout", "bad rollout"],
  "rollout.after-record": ["good rollout", "bad rollout"],
  "flag.after-record": ["flag"],
} as const satisfies Record<string, readonly Change[]>;
export type ReleasePoint = keyof typeof RELEASE_POINTS;

export interface ReleaseReport {
  /** Number of deployments, rollbacks and changes of the flag that all actors have shown. */
  readonly steps: number;
  readonly upgrades: number;
  readonly faults: readonly string[];
}

type Step = (wire: Wire) => Promise<Expected>;

const AGENT = { namespace: "default", name: DIARY };
const STEPS = "steps: [{percent: 50, holdMs: 0}, {percent: 60, holdMs: 0}]";
const GOOD = `{upgrade: {${STEPS}, rollbackIf: {messagesMin: 20}}}`;
const BAD = `{upgrade: {${STEPS}, rollbackIf: {messagesMin: 20, fuelRatioAbove: 2}}}`;
const LOOK_MS = 20;

export class Releases {
  readonly #diaries = new Diaries();
  /** Steps of the change in progress. The first one may have taken effect. */
  #steps: Step[] = [];
  #stepsDone = 0;
  #versions = 0;
  #stable: { readonly number: number; readonly hash: string } | undefined;
  #variant: string | undefined;

  get report(): ReleaseReport {
    const { upgrades, faults } = this.#diaries;
    return { steps: this.#stepsDone, upgrades, faults };
  }

  /**
   * Finishes the change in progress, and then makes those that `next` returns. Resolves after the last one, or when the server
   * is dead. Calls `acknowledged` when the server has answered a step, before all actors have followed.
   */
  async run(wire: Wire, next: () => Change | undefined, acknowledged?: () => void): Promise<void> {
    const over = new AbortController();
    const operate = async (): Promise<void> => {
      for (;;) {
        if (this.#steps.length === 0) this.#steps = this.#stepsOf(next());
        const [step] = this.#steps;
        if (step === undefined) return;
        this.#diaries.expect(undefined);
        this.#diaries.expect(await step(wire));
        acknowledged?.();
        while (!this.#diaries.isConfirmed) {
          if (over.signal.aborted) return;
          await sleep(LOOK_MS);
        }
        this.#steps.shift();
        this.#stepsDone++;
      }
    };
    await Promise.all([untilDead(operate(), over), this.#diaries.run(wire, over)]);
  }

  /** Finishes the change in progress, and has every actor answer once more. */
  async finish(wire: Wire): Promise<true> {
    if (this.#stable === undefined) return true;
    this.#steps.push(() => Promise.resolve(this.#expected()));
    await this.run(wire, () => undefined);
    if (this.#steps.length > 0) throw new Error("The server has ended without a kill.");
    return true;
  }

  /** Deploys the first version and creates all actors, so that each has a state to be restored to. */
  async deploy(wire: Wire): Promise<void> {
    await this.#upgrade(0)(wire);
    await this.finish(wire);
  }

  #stepsOf(change: Change | undefined): Step[] {
    if (change === undefined) return [];
    const number = ++this.#versions;
    switch (change) {
      case "upgrade":
        return [this.#upgrade(number)];
      case "flag":
        return [this.#setFlag(`ink-${number}`)];
      case "rollback":
      case "restore":
        return [this.#upgrade(number), this.#rollBack(number, change === "restore")];
      case "good rollout":
      case "bad rollout":
        return [this.#rollOut(number, change === "bad rollout")];
    }
  }

  #expected(): Expected {
    return { version: this.#stable!.number, ...(this.#variant && { variant: this.#variant }) };
  }

  #upgrade(number: number): Step {
    return async (wire) => {
      const { agent } = await wire.deployTypeScript(manifest(DIARY), diarySource(number, false));
      this.#stable = { number, hash: agent!.version };
      return this.#expected();
    };
  }

  #setFlag(variant: string): Step {
    return async (wire) => {
      const split = [{ name: variant, weight: 100 }];
      const request = { namespace: "default", agent: DIARY, name: FLAG, split };
      await wire.call(wire.flags.setFlag.bind(wire.flags), SetFlagRequest.create(request));
      this.#variant = variant;
      return this.#expected();
    };
  }

  #rollBack(number: number, restore: boolean): Step {
    const stable = this.#stable!;
    return async (wire) => {
      if (restore) this.#diaries.restored.add(number);
      const request = { ...AGENT, to: stable.hash, restore, allowExpiry: false };
      await wire.call(wire.releases.rollBackAgent.bind(wire.releases), request);
      this.#stable = stable;
      return this.#expected();
    };
  }

  #rollOut(number: number, isBad: boolean): Step {
    return async (wire) => {
      const text = manifest(DIARY, isBad ? BAD : GOOD);
      const deploy = (): Promise<unknown> =>
        wire.deployTypeScript(text, diarySource(number, isBad)).catch((error: unknown) => {
          // The repeat of a deployment whose rollout has moved on, or ended, meanwhile.
          const code = error instanceof WireError ? error.detail?.code : undefined;
          if (code === "AGENT_CONFLICT") return deploy();
          if (code !== "VERSION_ROLLED_BACK") throw error;
          return undefined;
        });
      await deploy();
      const { state, version, reason } = await endOfRollout(wire);
      if (state === "promoted") this.#stable = { number, hash: version };
      if (state !== (isBad ? "rolled-back" : "promoted")) {
        this.#diaries.faults.push(`the rollout of version ${number} was ${state}: ${reason}`);
      }
      return this.#expected();
    };
  }
}

async function endOfRollout(wire: Wire) {
  for (;;) {
    const { rollout } = await wire.call(wire.releases.getRollout.bind(wire.releases), AGENT);
    if (rollout!.state !== "running") return rollout!;
    await sleep(LOOK_MS);
  }
}
