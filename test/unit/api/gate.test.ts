/** Calls that a node accepts, with tokens that several nodes share. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { afterAll, beforeEach, expect, test } from "vitest";
import { Gate } from "../../../src/api/index.ts";
import type { Caller } from "../../../src/api/auth/caller.ts";
import { sha256Of } from "../../../src/api/auth/token.ts";
import { LiveConfig } from "../../../src/base/config/live-config.ts";
import type { CaxtonError } from "../../../src/base/errors.ts";
import { openEmbeddedStorage, type Storage } from "../../../src/storage/index.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-gate-"));
const storages: Storage[] = [];
const gates: Gate[] = [];
let records: Storage["records"];

beforeEach(async () => {
  const directory = join(folder, String(storages.length));
  const storage = await openEmbeddedStorage({ directory, sizeBytesMax: 2 ** 26 });
  storages.push(storage);
  ({ records } = storage);
});
afterAll(async () => {
  for (const gate of gates) gate.stop();
  for (const storage of storages) await storage.close();
  rmSync(folder, { recursive: true });
});

interface Options {
  readonly sets?: readonly string[];
  readonly insecure?: boolean;
  readonly env?: Record<string, string>;
}

async function open({ sets = [], insecure = false, env = {} }: Options = {}): Promise<Gate> {
  const config = new LiveConfig({ sets, insecure });
  const log = pino({ enabled: false });
  const gate = await Gate.open({ records, config, env, log });
  gates.push(gate);
  return gate;
}

function answer(gate: Gate, token?: string): string {
  try {
    const caller = gate.admit({ authorization: token && `Bearer ${token}` }) as Caller;
    return caller.kind === "anonymous" ? caller.kind : caller.name;
  } catch (error) {
    return (error as CaxtonError).code;
  }
}

function add(gate: Gate, name: string, expiresAtMs?: number): Promise<void> {
  const token = { name, sha256: sha256Of(name), createdAtMs: 0, expiresAtMs };
  return gate.tokens.change((all) => [...all, token]);
}

const OUTSIDE = ["api.grpc.host=0.0.0.0", "api.tls.proxy=true"];

test("accepts every call until there is a token, and not again when the token has expired", async () => {
  const gate = await open();
  expect(answer(gate)).toBe("anonymous");
  await add(gate, "brief", Date.now() - 1);
  expect(answer(gate)).toBe("UNAUTHENTICATED");
  expect(answer(gate, "brief")).toBe("UNAUTHENTICATED");
  await add(gate, "shop", Date.now() + 60_000);
  expect(answer(gate, "shop")).toBe("shop");
});

test("shares tokens with the other nodes of its storage", async () => {
  const [one, other] = [await open(), await open()];
  await Promise.all([add(one, "a"), add(other, "b"), add(one, "c")]);
  await Promise.all([one.check(), other.check()]);
  for (const gate of [one, other]) {
    expect(["a", "b", "c", "d"].map((token) => answer(gate, token))).toEqual([
      ...["a", "b", "c", "UNAUTHENTICATED"],
    ]);
  }
  await other.tokens.change((all) => all.filter(({ name }) => name !== "a"));
  await one.check();
  expect(answer(one, "a")).toBe("UNAUTHENTICATED");
});

test("does not open for other machines without a token", async () => {
  await expect(open({ sets: OUTSIDE })).rejects.toMatchObject({ code: "INSECURE_BIND" });
  expect(answer(await open({ sets: OUTSIDE, insecure: true }))).toBe("anonymous");
  const env = { CAXTON_OPERATOR_TOKEN: "x".repeat(32) };
  expect(answer(await open({ sets: OUTSIDE, env }), "x".repeat(32))).toBe("operator");
});

test("stays closed for other machines when the last token is revoked", async () => {
  await add(await open(), "shop");
  const exposed = await open({ sets: OUTSIDE });
  await exposed.tokens.change(() => []);
  expect(answer(exposed)).toBe("UNAUTHENTICATED");
  expect(answer(await open())).toBe("anonymous");
});

test("stays closed without its issuers if the storage has grants for logins", async () => {
  const gate = await open();
  const grant = { subject: "group:shop", role: "admin", scope: "*", createdAtMs: 0, origin: "" };
  await gate.policy.grants.change(() => [grant]);
  expect(answer(gate)).toBe("anonymous");
  await gate.policy.grants.change(() => [{ ...grant, isForLogins: true }]);
  expect(answer(await open())).toBe("UNAUTHENTICATED");
});

test("refuses an operator's token that could be guessed", async () => {
  const opening = open({ env: { CAXTON_OPERATOR_TOKEN: "hunter2" } });
  await expect(opening).rejects.toMatchObject({ findings: [{ at: "CAXTON_OPERATOR_TOKEN" }] });
});
