import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { manifest } from "../support/wire.ts";

const SOURCE = `
let user;
export function onMessage(message) {
  if (message.text !== "anonymous") user = { plan: message.text };
  return "ok";
}`;

let cluster: TestCluster;
const caxton = (node: string, ...args: string[]) =>
  runCommand(["actor", ...args], { CAXTON_ENDPOINT: cluster.node(node).server.endpoint });

beforeAll(async () => {
  cluster = await TestCluster.start(["a", "b"]);
  const client = connect({ endpoint: cluster.node("a").server.endpoint });
  const value = { language: "typescript", files: { "index.ts": SOURCE } };
  for (const name of ["users", "others"]) {
    await client.deploy({ manifest: manifest(name), source: { $case: "bundle", value } });
  }
  const planOf = (i: number) => (i % 10 === 0 ? "pro" : i === 7 ? "anonymous" : "free");
  await Promise.all(
    Array.from({ length: 40 }, (_, i) => client.ask(`default/users/u ${i}`, planOf(i))),
  );
  await client.ask("default/others/x", "pro");
  await client.ask("default/users/u 0", "free");
  client.close();
});

afterAll(() => cluster.dispose());

test.each(["a", "b"])("node %s searches and shows the actors of all nodes", async (node) => {
  const find = (...args: string[]) => caxton(node, "find", "users", ...args);
  const { code, stdout, stderr } = await find("--where", 'user.plan === "pro"', "--select", "user");
  const found = [10, 20, 30].map((i) => `default/users/u ${i}  {"plan":"pro"}`);
  expect(stdout.trimEnd().split("\n").sort()).toEqual(found);
  expect(stderr).toMatch(
    /Found 3 of 39 actors for which --where has a value.\n--where failed for 1 other actor, first for default\/users\/u 7 /,
  );
  expect(code).toBe(EXIT.ok);
  const limited = (await find("--where", "true", "--limit", "2", "-o", "json")).stdout
    .trimEnd()
    .split("\n");
  expect(limited.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    {},
    {},
    { found: 2, limited: true },
  ]);
  expect((await find("--where", "nobody")).code).toBe(EXIT.invalid);
  expect((await caxton(node, "eval", "default/users/u 0", "user.plan", "--at", "1")).stdout).toBe(
    '"pro"\n',
  );
  expect((await caxton(node, "history", "default/users/u 0")).stdout).toMatch(
    /^turn 1 [^]*\nturn 2 /,
  );
});
