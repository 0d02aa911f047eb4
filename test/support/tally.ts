/** An agent in several versions that counts its messages, and clients that check each count. For tests of releases. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import type { CaxtonClient } from "../../sdk/client-ts/index.ts";

export interface TallyVersion {
  /** Begins each reply. */
  readonly label: string;
  /** Fails the messages with the content "fifth". */
  readonly isFaulty?: boolean;
  readonly spec?: object;
  readonly moreCode?: string;
}

function filesOf(name: string, { label, isFaulty = false, spec, moreCode = "" }: TallyVersion) {
  const code = `
    let count = 0;
    export function onMessage(message) {
      if (${isFaulty} && message.text === "fifth") throw new Error("a fault of ${label}");
      return "${label} " + ++count;
    }
    ${moreCode}`;
  const head = { apiVersion: "caxton/v1", kind: "Agent", metadata: { name } };
  return { code, manifest: JSON.stringify({ ...head, spec: { attemptsMax: 1, ...spec } }) };
}

export function deployTally(client: CaxtonClient, name: string, version: TallyVersion, more = {}) {
  const { code, manifest } = filesOf(name, version);
  const bundle = { language: "typescript", files: { "index.ts": code } };
  return client.deploy({ manifest, source: { $case: "bundle", value: bundle }, ...more });
}

/** Returns a folder with the version, until the test ends. */
export function tallyFolder(name: string, version: TallyVersion): string {
  const folder = mkdtempSync(join(tmpdir(), "caxton-tally-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const { code, manifest } = filesOf(name, version);
  writeFileSync(join(folder, "index.ts"), code);
  writeFileSync(join(folder, "agent.yaml"), manifest);
  return folder;
}

/** Asks each of some actors in rounds, and expects that no actor ever loses or repeats a count. */
export class TallyLoad {
  /** The keys that have run each version, by label. A failure counts for the version that it names. */
  readonly reached = new Map<string, Set<number>>();
  readonly #client: CaxtonClient;
  readonly #name: string;
  readonly #counts: number[];
  #rounds = 0;

  constructor(client: CaxtonClient, name: string, keys: number) {
    [this.#client, this.#name] = [client, name];
    this.#counts = Array.from({ length: keys }, () => 0);
  }

  /** Resolves with the label of each actor. One message in five has the content "fifth". */
  round(): Promise<string[]> {
    const round = this.#rounds++;
    return Promise.all(this.#counts.map((_, key) => this.#ask(key, (round + key) % 5 === 0)));
  }

  /** Runs rounds until the work has ended. */
  async during<T>(work: Promise<T>): Promise<T> {
    const state = { hasEnded: false };
    const end = () => void (state.hasEnded = true);
    work.then(end, end);
    // The pause leaves CPU time to the work.
    while (!state.hasEnded) await this.round().then(() => delay(100));
    return work;
  }

  async #ask(key: number, isFifth: boolean): Promise<string> {
    let label: string;
    try {
      const { text } = await this.#client.ask(
        `default/${this.#name}/${key}`,
        isFifth ? "fifth" : "",
      );
      label = text.split(" ")[0]!;
      expect(text).toBe(`${label} ${++this.#counts[key]!}`);
    } catch (error) {
      const faulty = /a fault of (\w+)/.exec(String(error));
      if (faulty === null) throw error;
      label = faulty[1]!;
    }
    this.reached.set(label, (this.reached.get(label) ?? new Set<number>()).add(key));
    return label;
  }
}
