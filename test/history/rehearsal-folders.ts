/** Agents in folders, and the commands that try them on the history of a real server. */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { type Outcome, runCommand } from "../support/command-line.ts";
import { LAUNCHER } from "../support/server.ts";
import { agentManifest } from "../support/teams.ts";

export interface PlainReport extends Record<string, unknown> {
  readonly turnsCompared: number;
  readonly findings: { kind: string; turn: number; text: string; changes: object[] }[];
}

export const NO_DIFFERENCE = {
  ...{ newFailures: 0, fixedFailures: 0, differentTurns: 0, ends: 0, turnsNotCompared: 0 },
  findings: [],
};

export class AgentFolders {
  readonly #root: string;
  readonly #env: Record<string, string>;
  readonly #entry: string;

  constructor(root: string, env: Record<string, string>, entry = "index.ts") {
    [this.#root, this.#env, this.#entry] = [root, env, entry];
  }

  caxton(...args: string[]): Promise<Outcome> {
    return runCommand(args, this.#env);
  }

  /** Returns the folder. */
  write(name: string, code: string, spec: object = {}): string {
    const folder = join(this.#root, name);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, this.#entry), code);
    writeFileSync(join(folder, "agent.yaml"), agentManifest(`default/${name}`, spec));
    return folder;
  }

  async deploy(name: string, code: string, spec: object = {}): Promise<void> {
    await this.ok("agent", "deploy", this.write(name, code, spec));
  }

  async ok(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.caxton(...args);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  async replay(address: string, folder: string, ...options: string[]): Promise<PlainReport> {
    const args = ["actor", "replay", `default/${address}`, "--with", folder, "-o", "json"];
    return JSON.parse(await this.ok(...args, ...options)) as PlainReport;
  }

  /** Runs `caxton agent test` in a process of its own, which knows no server. */
  test(folder: string, ...options: string[]): Promise<{ hasPassed: boolean; output: string }> {
    return new Promise((resolve) => {
      execFile(LAUNCHER, ["agent", "test", folder, ...options], (error, stdout, stderr) =>
        resolve({ hasPassed: error === null, output: stdout + stderr }),
      );
    });
  }
}
