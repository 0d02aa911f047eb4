/** Scripts beside an actor that runs without a partition. */
import { expect } from "vitest";
import { Scripts } from "../../src/history/scripts/script.ts";
import { loadConfig } from "../../src/base/config/config.ts";
import type { Solo } from "../agents/solo.ts";

export class SoloScripts {
  private readonly scripts: Scripts;
  private readonly copy: Parameters<Scripts["evaluate"]>[0];

  /** `facts` replace those of the revision. */
  constructor(solo: () => Solo, facts: object = {}, sets: string[] = []) {
    this.scripts = new Scripts({ ports: loadConfig({ sets }) });
    this.copy = {
      timeMs: 1_700_000_000_000,
      existing: () => {
        const { guestKind } = solo()["loaded"];
        Object.assign(solo()["revision"], { guestKind, migrations: [], ...facts });
        return solo()["actor"];
      },
      memory: () => Promise.resolve(solo()["instance"]),
    };
  }

  result(expression: string) {
    return this.scripts.evaluate(this.copy, expression);
  }

  async value(expression: string): Promise<unknown> {
    const result = await this.result(expression);
    if (result.kind === "failed") expect.fail(`${expression}: ${result.code}: ${result.reason}`);
    return JSON.parse(result.json);
  }

  /** Returns the code and the reason. */
  async failure(expression: string): Promise<string> {
    const result = await this.result(expression);
    if (result.kind === "value") expect.fail(`${expression} has the value ${result.json}`);
    return `${result.code}: ${result.reason}`;
  }

  list() {
    return this.scripts.variables(this.copy);
  }

  async variables(): Promise<Record<string, unknown>> {
    return Object.fromEntries(
      (await this.list()).map(({ name, json }) => [name, JSON.parse(json)]),
    );
  }
}
