/** An actor that is upgraded through random edits equals a plain run of the newest version, in Node.js, with the same messages. */
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { runBundler } from "../../../src/base/bundling/bundling.ts";
import { SeededRandom } from "../../../src/base/random.ts";
import { roundsOr } from "../../support/rounds.ts";
import { edited, filesOf, firstVersion, type Version } from "./random-programs.ts";
import { build, Running } from "./versions.ts";

const { rounds, seed, timeout } = roundsOr({ rounds: 2, seed: 1, timeout: 120_000 });
const EDITS = 2;
/** Builds take most of the time, so several actors go through the same versions. */
const ACTORS = 5;

async function plainRun(version: Version): Promise<(messages: readonly string[]) => unknown> {
  const files = filesOf(version);
  const { text } = await runBundler({
    stdin: { contents: 'export * from "./index.js";' },
    globalName: "agent",
    plugins: [
      {
        name: "files",
        setup(bundler) {
          bundler.onResolve({ filter: /.*/ }, ({ path }) => ({
            path: path.slice(2),
            namespace: "files",
          }));
          bundler.onLoad({ filter: /.*/ }, ({ path }) => ({ contents: files[path]! }));
        },
      },
    ],
  });
  return (messages) =>
    JSON.parse(
      runInNewContext(`${text}; messages.map((text) => agent.onMessage({ text })).at(-1)`, {
        messages,
      }) as string,
    ) as unknown;
}

test("random programs and random edits", { timeout }, async () => {
  for (let round = seed; round < seed + rounds; round++) {
    const random = new SeededRandom(round);
    const message = (): string =>
      JSON.stringify(
        Array.from({ length: random.below(25) }, () => [
          random.below(200),
          random.below(99),
          random.below(99),
        ]),
      );
    let version = firstVersion(random);
    const first = await build(filesOf(version));
    const actors = Array.from({ length: ACTORS }, () => ({
      running: new Running(first),
      messages: [message()],
    }));
    for (const { running, messages } of actors) running.ask(messages[0]);
    for (let edit = 1; edit <= EDITS; edit++) {
      const before = version;
      version = edited(before, random);
      const renames = version.variables.map(({ name }, i) => ({
        from: before.variables[i]!.name,
        to: name,
        beforeMigration: 0,
      }));
      const [code, plain] = [await build(filesOf(version)), await plainRun(version)];
      for (const actor of actors) {
        const where = `npm run upgrade-property -- 1 ${round}: edit ${edit}`;
        actor.running = actor.running.upgrade(code, { renames });
        expect(actor.running.report!.lost, where).toEqual([]);
        actor.messages.push(message());
        expect(JSON.parse(actor.running.ask(actor.messages.at(-1))), where).toEqual(
          plain(actor.messages),
        );
      }
    }
  }
});
