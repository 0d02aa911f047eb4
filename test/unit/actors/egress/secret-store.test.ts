/** Secrets in the storage that two nodes share, as the calls of agents read them. */
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  SECRETS_LENGTH_MAX,
  SecretStore,
} from "../../../../src/actors/egress/secrets/secret-store.ts";
import { Secrets } from "../../../../src/actors/egress/secrets/secrets.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { openEmbeddedStorage, type Storage } from "../../../../src/storage/index.ts";
import { NO_SECRETS } from "./gateway.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-secrets-"));
const keyFile = join(folder, "encryption.key");
const egress = {
  ...loadConfig({}).egress,
  encryptionKeyFile: keyFile,
  secretsDirectory: folder,
};
let storage: Storage;
let store: SecretStore;
let other: SecretStore;

beforeAll(async () => {
  storage = await openEmbeddedStorage({ directory: join(folder, "data"), sizeBytesMax: 2 ** 26 });
  store = new SecretStore(storage.records, egress, () => 1, NO_SECRETS.sharing);
  other = new SecretStore(storage.records, egress, () => 2, NO_SECRETS.sharing);
});
afterAll(async () => {
  await storage.close();
  rmSync(folder, { recursive: true });
});

const newKey = (): string => randomBytes(32).toString("hex");
const useKeys = (...keys: string[]): void => writeFileSync(keyFile, `${keys.join("\n")}\n`);

/** Reads a secret on the other node. */
async function read(namespace: string, name: string, storedAs = name): Promise<string> {
  await other.list();
  const encrypted = other.find("shop", storedAs);
  const stored = new Map(encrypted === undefined ? [] : [[name, encrypted]]);
  return (await new Secrets(egress).read(namespace, [name], stored, undefined)).get(name)!;
}

test("needs a key", async () => {
  const setting = (): Promise<unknown> => store.set("shop", "bank", "value");
  await expect(setting()).rejects.toMatchObject({ code: "ENCRYPTION_KEY_MISSING" });
  useKeys("no key");
  await expect(setting()).rejects.toThrow("64 hex digits");
  useKeys();
  await expect(setting()).rejects.toThrow("CAXTON_ENCRYPTION_KEY");
});

test("a secret is there on the other node, for its namespace, before a file", async () => {
  useKeys(newKey());
  writeFileSync(join(folder, "bank"), "from the file");
  expect(await read("shop", "bank")).toBe("from the file");
  await Promise.all([store.set("shop", "bank", "one"), other.set("shop", "post", "two")]);
  expect(await read("shop", "bank")).toBe("one");
  expect(other.find("home", "bank")).toBeUndefined();
  expect((await store.list()).map(({ name }) => name).sort()).toEqual(["bank", "post"]);
  await other.remove("shop", "bank");
  expect(await read("shop", "bank")).toBe("from the file");
  await expect(store.remove("shop", "bank")).rejects.toMatchObject({ code: "SECRET_NOT_FOUND" });
});

test("an encrypted value is of no use for another name or namespace", async () => {
  expect(await read("shop", "post")).toBe("two");
  await expect(read("shop", "bank", "post")).rejects.toThrow("does not have");
  await expect(read("home", "post")).rejects.toThrow("does not have");
});

test("the key can be changed while nodes run", async () => {
  const [first, second] = [newKey(), newKey()];
  useKeys(first);
  await store.set("shop", "bank", "one");
  useKeys(second, first);
  expect(await read("shop", "bank")).toBe("one");
  await store.set("shop", "any", "other");
  useKeys(second);
  expect(await read("shop", "bank")).toBe("one");
  useKeys(first);
  await expect(read("shop", "bank")).rejects.toMatchObject({ code: "SECRET_NOT_FOUND" });
});

test("more than fits is refused and changes nothing", async () => {
  const before = await store.list();
  const setting = store.set("shop", "bank", "x".repeat(SECRETS_LENGTH_MAX));
  await expect(setting).rejects.toMatchObject({ code: "SECRETS_FULL" });
  expect(await store.list()).toEqual(before);
});

test("gives a declared namespace only the shared files that it lists, and reports the others", async () => {
  for (const name of ["listed", "unlisted"]) writeFileSync(join(folder, name), name);
  const refusals: unknown[] = [];
  const closed = new SecretStore(storage.records, egress, () => 1, {
    sharedWith: (namespace) => (namespace === "pay" ? ["listed"] : undefined),
    refused: (refusal) => refusals.push(refusal),
  });
  expect(await closed.read("open/hook", "unlisted")).toBe("unlisted");
  expect(await closed.read("pay/hook", "listed")).toBe("listed");
  const code = "SECRET_NOT_SHARED";
  await expect(closed.read("pay/hook", "unlisted")).rejects.toMatchObject({ code });
  expect(refusals).toEqual([{ agent: "pay/hook", code, target: "unlisted", count: 1 }]);
});
