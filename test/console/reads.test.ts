/** The reads of the API that the console needs for large servers. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { Callers, WITH_OPERATOR } from "../support/teams.ts";
import { deploy } from "./shop.ts";

let server: ServerProcess;
let callers: Callers;

beforeAll(async () => {
  server = await startServerProcess({ env: WITH_OPERATOR });
  callers = new Callers(server);
  const source = "let count = 0;\nexport const onMessage = () => String(++count);";
  for (const agent of ["shop/cart", "pay/ledger"]) await deploy(callers.admin, agent, source);
});

afterAll(async () => {
  callers.close();
  await server.dispose();
});

async function sortedKeys(keyPrefix: string): Promise<string[]> {
  const keys: string[] = [];
  let pageToken = "";
  do {
    const request = { namespace: "shop", agent: "cart", keyPrefix, sorted: true, pageSize: 7 };
    const page = await callers.admin.actors.listActors({ ...request, pageToken });
    keys.push(...page.actors.map(({ address }) => address.split("/")[2]!));
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return keys;
}

test("sorted lists and counts follow new and deleted actors", async () => {
  const { admin } = callers;
  const keys = Array.from({ length: 60 }, (_, n) => `k${n}`);
  await Promise.all(keys.map((key) => admin.ask(`shop/cart/${key}`, "")));
  expect(await sortedKeys("")).toEqual(keys.toSorted());
  for (const key of ["k10", "k11"]) await admin.actors.deleteActor({ address: `shop/cart/${key}` });
  for (const key of ["k11", "k1a"]) await admin.ask(`shop/cart/${key}`, "");
  const now = [...keys, "k1a"].filter((key) => key.startsWith("k1") && key !== "k10");
  expect(await sortedKeys("k1")).toEqual(now.toSorted());
  const viewer = await callers.as("viewer", "viewer", "shop");
  expect((await viewer.agents.getActivity({})).agents).toMatchObject([
    { name: "cart", actors: 60 },
  ]);
});

test("a wait that ends after the last date has no end", async () => {
  const source = `export const onMessage = ({ text }, ctx) => text === "ask"
    ? ctx.ask("shop/far/other", "wait", { timeoutMs: Number.MAX_SAFE_INTEGER })
    : new Promise((end) => setTimeout(end, 1e9));`;
  await deploy(callers.admin, "shop/far", source);
  await callers.admin.send("shop/far/one", "ask");
  const waits = async () =>
    (await callers.admin.actors.getActor({ address: "shop/far/one" })).waits;
  await expect.poll(waits).toMatchObject([{ untilMs: 0 }, { untilMs: 0 }]);
});

test("one call has the variables of a turn and of the one before", async () => {
  const address = "pay/ledger/past";
  for (let n = 0; n < 3; n++) await callers.admin.ask(address, "");
  const counts = async (turn?: number) => {
    const at = turn === undefined ? undefined : { point: { $case: "turn", value: turn } as const };
    const found = await callers.admin.history.getPastActor({ address, at, withPrevious: true });
    return [found.previous, found].map((each) => each?.variables[0]!.value!.json);
  };
  expect([await counts(), await counts(2), await counts(1)]).toEqual([
    ["2", "3"],
    ["1", "2"],
    [undefined, "1"],
  ]);
});

test("a search from the newest end stops early, but not for another team's message", async () => {
  const { admin } = callers;
  const large = "x".repeat(25_000);
  await admin.ask("shop/cart/old", "", { id: "same" });
  for (let n = 0; n < 120; n++) await admin.ask(`pay/ledger/${n % 20}`, large);
  await admin.ask("pay/ledger/new", "", { id: "same" });
  const request = { anyId: "same", newestFirst: true };
  const recent = await admin.messages.traceMessage(request);
  expect(recent.events[0]!.receiver).toBe("pay/ledger/new");
  expect(recent.searchedFromMs).toBeGreaterThan(0);
  const reader = await callers.as("reader", "reader", "shop");
  expect((await reader.messages.traceMessage(request)).events[0]!.receiver).toBe("shop/cart/old");
});
