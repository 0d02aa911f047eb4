/** The shopping cart of docs/agents/typescript.md, in use while it is deployed again and its node is killed. */
import {
  copyFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startNode } from "../../sdk/agent/testing/index.ts";
import { reservePort } from "../support/ports.ts";
import { ROOT } from "./modules.ts";

const CART = join(ROOT, "examples/cart");
const CODE = readFileSync(join(CART, "index.ts"), "utf8");
const TEA = { do: "add", item: "tea", cents: 350 };
const MILK = { do: "add", item: "milk", cents: 120 };

let node: Awaited<ReturnType<typeof startNode>>;
const changed = mkdtempSync(join(tmpdir(), "caxton-cart-"));

beforeAll(async () => {
  symlinkSync(join(ROOT, "node_modules"), join(changed, "node_modules"));
  node = await startNode({ settings: { "api.rest.port": await reservePort() } });
  await node.deploy(CART);
});

afterAll(async () => {
  await node.stop();
  rmSync(changed, { recursive: true });
});

const ask = async (actor: string, content: unknown, id?: string): Promise<unknown> =>
  (await node.ask(`default/${actor}`, content, id === undefined ? {} : { id })).json();

test("the document shows the example", () => {
  expect(readFileSync(join(ROOT, "docs/agents/typescript.md"), "utf8")).toContain(CODE);
});

test("bad input is refused with the reason alone", async () => {
  await expect(ask("cart/anna", "tea")).rejects.toThrow(/^(error: )?Send JSON\.$/m);
  const wrong = ask("cart/anna", { ...TEA, cents: "3" });
  await expect(wrong).rejects.toMatchObject({ code: "AGENT_REFUSED" });
  await expect(wrong).rejects.toThrow(
    /^(error: )?✖ Invalid input: expected number, received string\n +→ at cents$/m,
  );
});

test("an order is approved after two deployments and a kill", async () => {
  expect(await ask("cart/bert", TEA)).toEqual({ items: [{ item: "tea", cents: 350 }], total: 350 });
  await ask("cart/carl", TEA);
  const order = ask("cart/bert", { do: "checkout" }, "order-1");
  order.catch(() => undefined);
  copyFileSync(join(CART, "agent.yaml"), join(changed, "agent.yaml"));
  for (const word of ["Nothing", "Nobody"]) {
    writeFileSync(join(changed, "index.ts"), CODE.replace("No order", `${word}, no order`));
    await node.deploy(changed);
  }
  const approval = { do: "approve", by: "Dora" };
  await expect(ask("cart/carl", approval)).rejects.toThrow("Nobody, no order");
  expect(await ask("cart/carl", TEA)).toMatchObject({ total: 700 });
  expect(await ask("cart/bert", MILK)).toMatchObject({ total: 120 });
  await node.restart();
  const repeated = ask("cart/bert", { do: "checkout" }, "order-1");
  expect(await ask("cart/bert", approval)).toEqual({ approved: true });
  expect(await repeated).toMatchObject({ ordered: [{ item: "tea" }], approvedBy: "Dora" });
});

test("an order that nobody approves goes back, and a cart expires", async () => {
  writeFileSync(join(changed, "index.ts"), CODE.replaceAll(/_MS = .*;/g, "_MS = 100;"));
  await node.deploy(changed, { name: "hasty" });
  await ask("hasty/anna", TEA);
  expect(await ask("hasty/anna", { do: "checkout" })).toMatchObject({ ordered: [] });
  const total = async () => (await ask("hasty/anna", MILK)) as { readonly total: number };
  await expect.poll(total, { interval: 1000, timeout: 60_000 }).toMatchObject({ total: 120 });
});
