import { gunzipSync, gzipSync } from "node:zlib";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { pino } from "pino";
import { AuditLog } from "../../../../src/api/audit/audit-log.ts";
import type { AuditedAccess } from "../../../../src/api/audit/port.ts";
import type { AuditQuery, Cursor } from "../../../../src/api/audit/reading.ts";
import { resourceAt } from "../../../../src/api/auth/scope.ts";
import { newToken, revealsToken } from "../../../../src/api/auth/token.ts";
import { type AuditRecord, hashOf } from "../../../../src/base/audit/record.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";
import type { Records, StoredRecord } from "../../../../src/storage/port.ts";

const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;
const DEFAULTS = loadConfig({ env: {}, sets: [] });

/** Records whose writes a test can fail, before or after they take effect. */
class Store implements Records {
  readonly values = new Map<string, StoredRecord>();
  /** Deleted keys stay in real engines too. */
  readonly revisions = new Map<string, number>();
  writes = 0;
  before: () => unknown = () => undefined;
  after: () => unknown = () => undefined;

  get = async (key: string) => this.values.get(key);
  list = async () => [...this.values.values()];
  put = (key: string, value: Uint8Array, expected: number | null) =>
    this.#write(key, value, expected);
  delete = (key: string, expected: number | null) => this.#write(key, undefined, expected);

  async #write(key: string, value: Uint8Array | undefined, expected: number | null) {
    this.writes++;
    await this.before();
    const present = this.values.get(key)?.revision ?? 0;
    if (expected !== null && expected !== present) {
      return { kind: "conflict", revision: present } as const;
    }
    const revision = (this.revisions.get(key) ?? 0) + 1;
    this.revisions.set(key, revision);
    if (value === undefined) this.values.delete(key);
    else this.values.set(key, { key, value, revision });
    await this.after();
    return { kind: "written", revision } as const;
  }

  /** Changes a stored value, as somebody with access to the disk can. */
  edit(key: string, change: (value: { records: AuditRecord[]; end: object }) => unknown): void {
    const stored = this.values.get(key)!;
    const isSegment = /\d$/.test(key);
    const bytes = Buffer.from(isSegment ? gunzipSync(stored.value) : stored.value);
    const value = JSON.parse(bytes.toString()) as Parameters<typeof change>[0];
    change(value);
    const text = Buffer.from(JSON.stringify(value));
    const revision = stored.revision + 1;
    this.values.set(key, { key, revision, value: isSegment ? gzipSync(text) : text });
  }
}

let store: Store;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date", "performance"] });
  store = new Store();
});
afterEach(() => void vi.useRealTimers());

function node(id = "a", settings = {}, records: Records = store): AuditLog {
  const current = {
    ...DEFAULTS,
    node: { id },
    cluster: { ...DEFAULTS.cluster, enabled: true },
    audit: { ...DEFAULTS.audit, bytesMax: MIB, ...settings },
  };
  return new AuditLog({
    records,
    config: { current },
    log: pino({ level: "silent" }),
    revealsToken: (text) => revealsToken(text, undefined),
    now: () => Date.now(),
  });
}

function access(
  target: string,
  more: Partial<AuditedAccess> & { method?: string; address?: string } = {},
): AuditedAccess {
  const { method = "SuspendAgent", address = "192.0.2.1" } = more;
  return {
    origin: { protocol: "grpc", method, address, traceId: "ab".repeat(16) },
    caller: "token:ci",
    kind: "change",
    permission: "agents.operate",
    resource: resourceAt(target),
    detail: undefined,
    grant: undefined,
    repairs: false,
    ...more,
  };
}

/** Lets time pass until the work has ended. */
async function done<T>(work: Promise<T>): Promise<T> {
  const state = { hasEnded: false };
  const ended = () => (state.hasEnded = true);
  work.then(ended, ended);
  for (let stepMs = 1; !state.hasEnded; stepMs = Math.min(500, stepMs * 2)) {
    await vi.advanceTimersByTimeAsync(stepMs);
  }
  return work;
}

async function change(audit: AuditLog, target: string, more = {}): Promise<void> {
  await (
    await audit.beginChange(access(target, more))
  )("OK");
}

const numbered = (count: number, prefix = "shop/a") =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const changes = (audit: AuditLog, targets: string[]) =>
  done(Promise.all(targets.map((target) => change(audit, target))));

async function listed(query: Partial<AuditQuery> = {}): Promise<AuditRecord[]> {
  const all = { sinceMs: 0, untilMs: Infinity, newestFirst: false, withOpen: true, pageSize: 1000 };
  const records: AuditRecord[] = [];
  for (let cursor: Partial<Cursor> = {}; ;) {
    const page = await node().reader.page({ ...all, matches: () => true, ...query }, cursor);
    records.push(...page.records);
    if (page.isLast) return records;
    ({ cursor } = page);
  }
}

const targets = async (query = {}) => (await listed(query)).map(({ target }) => target);
const total = (records: AuditRecord[]) => records.reduce((sum, { count }) => sum + count, 0);
const verify = (kept: Parameters<AuditLog["reader"]["verify"]>[0] = []) =>
  node().reader.verify(kept);
const fail = (code: "STORAGE_FULL" | "STORAGE_UNAVAILABLE") => () => {
  throw new CaxtonError(code);
};
const never = () => new Promise(() => undefined);

describe("changes", () => {
  test("shows a change whose node died with an unknown result, and chains it at the next start", async () => {
    await done(node().beginChange(access("shop/cart")));
    expect(await listed()).toMatchObject([{ target: "shop/cart", result: "UNKNOWN", sequence: 0 }]);
    await done(node().upkeep());
    expect(await listed()).toMatchObject([{ target: "shop/cart", result: "UNKNOWN", sequence: 1 }]);
  });

  test("hides no change and breaks no chain, at whichever write the node dies", async () => {
    for (let last = 1; last <= 22; last++) {
      store = new Store();
      const dead = Promise.withResolvers<undefined>();
      store.after = () => (store.writes < last ? undefined : (dead.resolve(undefined), never()));
      const audit = node();
      const [begun, answered] = [new Set<string>(), new Set<string>()];
      const work = async () => {
        for (const round of ["a", "b"]) {
          const running = numbered(130, `shop/${round}`).map(async (target) => {
            const finish = await audit.beginChange(access(target));
            begun.add(target);
            await finish("OK");
            if (store.writes < last) answered.add(target);
          });
          await Promise.all(running);
        }
      };
      await done(Promise.race([work(), dead.promise]));
      vi.clearAllTimers();
      store.after = () => undefined;
      await changes(node(), ["shop/later"]);
      const records = await listed();
      const succeeded = records.filter(({ result }) => result === "OK");
      expect(begun.difference(new Set(records.map(({ target }) => target))).size).toBe(0);
      expect(answered.difference(new Set(succeeded.map(({ target }) => target))).size).toBe(0);
      expect((await verify()).problems).toEqual([]);
    }
  });

  test("writes a record once although the outcome of its write was unknown", async () => {
    store.after = () => store.writes % 4 === 0 && fail("STORAGE_UNAVAILABLE")();
    const audit = node();
    await changes(audit, numbered(300));
    await vi.advanceTimersByTimeAsync(5000);
    expect(await targets()).toEqual(numbered(300));
    expect((await verify()).problems).toEqual([]);
  });

  test("loses nothing while two processes write one chain", async () => {
    const [old, next] = [node(), node()];
    for (const round of ["a", "b", "c"]) {
      await Promise.all([
        changes(old, numbered(50, `old/${round}`)),
        changes(next, numbered(50, `next/${round}`)),
      ]);
    }
    const succeeded = await targets({ matches: ({ result }: AuditRecord) => result === "OK" });
    expect(succeeded).toHaveLength(300);
    expect((await verify()).problems).toEqual([]);
  });

  test("refuses a change whose intent can't be stored, but not a repair or a deletion on a full disk", async () => {
    const audit = node();
    store.before = fail("STORAGE_FULL");
    await expect(done(change(audit, "shop/refused"))).rejects.toMatchObject({
      code: "STORAGE_FULL",
      message: expect.stringContaining("its audit record can't be stored") as string,
    });
    await done(change(audit, "shop/deleted", { method: "DeleteAgent" }));
    store.before = fail("STORAGE_UNAVAILABLE");
    await expect(done(change(audit, "shop/kept", { method: "DeleteAgent" }))).rejects.toThrow(
      "The change was not made",
    );
    await done(change(audit, "*", { method: "DrainNode", repairs: true }));
    expect(audit.statusOf("changes").isFailing).toBe(true);
    store.before = () => undefined;
    await vi.advanceTimersByTimeAsync(1000);
    expect((await listed()).map(({ target, result }) => `${target} ${result}`).sort()).toEqual([
      "* OK",
      "shop/deleted OK",
      "shop/kept STORAGE_UNAVAILABLE",
      "shop/refused STORAGE_FULL",
    ]);
  });

  test("hides tokens and bounds every text", async () => {
    const token = newToken();
    const jwt = "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhZGEifQ.c2ln";
    const audit = node();
    await changes(audit, [`shop/cart/${"k".repeat(270)}${token}`, `shop/cart/${jwt}`]);
    await done(change(audit, `shop/cart/${"😀".repeat(1e5)}`, { detail: "x".repeat(1e6) }));
    const [first, second, long] = await listed();
    expect([first!.target, second!.target]).toEqual(Array(2).fill("(hidden: has a token)"));
    expect(first!.namespace).toBe("shop");
    expect([long!.target.length, long!.detail.length]).toEqual([303, 1003]);
  });
});

describe("refusals, reads and messages", () => {
  const refuse = (audit: AuditLog, target: string, more = {}) =>
    audit.refused(access(target, more), "PERMISSION_DENIED");

  test("stores each refusal before it is answered, and counts repeats in one record", async () => {
    const audit = node();
    for (let count = 1; count <= 5; count++) {
      const stored = refuse(audit, "shop/cart").then(() => [...store.values.values()].at(-1)!);
      expect(Buffer.from((await done(stored)).value).toString()).toContain(
        `"count":${Math.max(1, count - 1)}`,
      );
    }
    await vi.advanceTimersByTimeAsync(60_000);
    await done(audit.upkeep());
    expect(await listed()).toMatchObject([
      { count: 1, sequence: 1 },
      { count: 4, sequence: 2, target: "shop/cart" },
    ]);
  });

  test("answers a refusal while the storage hangs, and stores it later", async () => {
    const storage = Promise.withResolvers<undefined>();
    store.before = () => storage.promise;
    await done(refuse(node(), "shop/cart"));
    expect(await listed()).toEqual([]);
    storage.resolve(undefined);
    await vi.advanceTimersByTimeAsync(1);
    expect(await targets()).toEqual(["shop/cart"]);
  });

  test("a flood displaces neither changes nor the refusal of another caller", async () => {
    const audit = node("a", { include: "messages", bytesMax: 4 * MIB });
    await changes(audit, ["shop/changed"]);
    await done(refuse(audit, "shop/before", { caller: "user:ada" }));
    for (const [i, target] of numbered(6000, "shop/cart/").entries()) {
      void refuse(audit, target);
      void refuse(audit, target, { caller: "", address: `2001:db8::${i.toString(16)}` });
      audit.allowed(access(target, { kind: "message" }), "OK");
    }
    await done(refuse(audit, "shop/during", { caller: "user:ada" }));
    await vi.advanceTimersByTimeAsync(5000);
    const records = await listed();
    const of = (chain: string, who: string) =>
      records.filter((each) => each.chain === chain && each.caller === who);
    expect(of("0/refusals", "user:ada").map(({ target }) => target)).toEqual([
      "shop/before",
      "shop/during",
    ]);
    expect(of("0/changes", "token:ci")).toHaveLength(1);
    for (const chain of ["0/refusals", "0/messages"]) {
      expect([of(chain, "token:ci").length, total(of(chain, "token:ci"))]).toEqual([1001, 6000]);
    }
    expect(of("0/strangers", "*")).toMatchObject([{ count: 6000 - 5000 - 320 }]);
    expect(audit.statusOf("strangers").evicted).toBeGreaterThan(3000);
    expect(store.writes).toBeLessThan(150);
    expect((await verify()).problems).toEqual([]);
  });

  test("spends only a share of the time on writing refusals", async () => {
    let busyMs = 0;
    store.before = () => new Promise((resolve) => setTimeout(resolve, 10, (busyMs += 10)));
    const audit = node();
    for (let ms = 0; ms < 20_000; ms += 20) {
      void refuse(audit, "shop/cart");
      await vi.advanceTimersByTimeAsync(20);
    }
    expect(busyMs).toBeLessThan(2000);
  });

  test.each([
    ["", []],
    ["contents", ["GetState"]],
    ["reads", ["GetState", "GetAgent"]],
    ["messages, contents", ["GetState", "Ask"]],
  ])("includes %j", async (include, methods) => {
    const audit = node("a", { include });
    for (const more of [
      { method: "GetState", kind: "read", permission: "contents.read" },
      { method: "GetAgent", kind: "read", permission: "agents.view" },
      { method: "Ask", kind: "message", permission: "messages.send" },
    ] as const) {
      audit.allowed(access("shop/cart", more), "OK");
    }
    await done(audit.stop());
    expect((await listed()).map(({ method }) => method)).toEqual(methods);
  });
});

describe("retention and reading", () => {
  test("stays within its size and within a set of keys", async () => {
    const audit = node();
    for (let round = 0; round < 8; round++) await changes(audit, numbered(500, `shop/r${round}-`));
    const records = await listed();
    expect(JSON.stringify(records).length).toBeLessThan(0.55 * MIB);
    expect(records.at(-1)).toMatchObject({ target: "shop/r7-499", sequence: 4000 });
    expect(audit.statusOf("changes").evicted).toBe(4000 - records.length);
    expect(store.revisions.size).toBeLessThan(12);
    expect((await verify()).problems).toEqual([]);
  });

  test("deletes old records, also those of nodes that are gone, and gives their keys to new nodes", async () => {
    const settings = { keepMs: 3 * DAY_MS };
    const stays = node("stays", settings);
    for (let day = 0; day < 20; day += 2) {
      await changes(node(`pod-${day}`, settings), [`shop/day${day}`]);
      await done(stays.refused(access(`shop/own${day}`), "PERMISSION_DENIED"));
      for (let hours = 0; hours < 48; hours += 12) {
        vi.setSystemTime(Date.now() + DAY_MS / 2);
        await done(stays.upkeep());
      }
    }
    expect(await targets()).toEqual(["shop/day18", "shop/own18"]);
    expect(store.revisions.size).toBeLessThan(14);
    expect((await verify()).problems).toEqual([]);
  });

  test("lists the records of all nodes in the order of time, in pages and in both directions", async () => {
    const nodes = [node("a"), node("b")];
    const expected: string[] = [];
    const times: number[] = [];
    for (let round = 0; round < 6; round++) {
      times.push(Date.now());
      expected.push(...numbered(100, `shop/r${round}-`));
      await changes(nodes[round % 2]!, expected.slice(-100));
    }
    await done(nodes[0]!.beginChange(access("shop/running")));
    expected.push("shop/running");
    expect(await targets({ pageSize: 77 })).toEqual(expected);
    expect(await targets({ pageSize: 77, newestFirst: true })).toEqual(expected.toReversed());
    expect(await targets({ sinceMs: times[2], untilMs: times[5] })).toEqual(
      expected.slice(200, 500),
    );
  });
});

describe("verify", () => {
  const [HEAD, SEGMENT] = ["audit/0/changes/head", "audit/0/changes/1"];
  let audit: AuditLog;

  beforeEach(() => changes((audit = node()), numbered(450)));

  test.each<[string, () => unknown, string]>([
    [
      "a changed record",
      () => store.edit(SEGMENT, ({ records }) => Object.assign(records[5]!, { caller: "x" })),
      "was changed",
    ],
    [
      "a removed record",
      () => store.edit(SEGMENT, ({ records }) => records.splice(5, 1)),
      "is missing",
    ],
    [
      "records in another order",
      () => store.edit(HEAD, ({ records }) => records.reverse()),
      "is out of order",
    ],
    ["a removed segment", () => store.values.delete(SEGMENT), "is missing, and all up to"],
    [
      "a removed first segment",
      () => store.values.delete("audit/0/changes/0"),
      "is missing, and all up to",
    ],
    [
      "a removed index",
      () => store.values.delete("audit/0/changes/index"),
      "is missing, and all up to",
    ],
    ["a cut end", () => store.edit(HEAD, ({ records }) => records.pop()), "is missing"],
    ["a removed head", () => store.values.delete(HEAD), "the head ends before it"],
    ["a head without sense", () => store.edit(HEAD, (head) => (head.end = [])), "can't be read"],
  ])("finds %s, also after later changes", async (_, damage, message) => {
    damage();
    expect(JSON.stringify((await verify()).problems)).toContain(message);
    await changes(node(), ["shop/later"]);
    expect(await targets()).toContain("shop/later");
    expect((await verify()).problemCount).toBeGreaterThan(0);
  });

  test("finds a chain that was cut or written again only with a kept head, or if its node ran", async () => {
    const { heads, records: count } = await verify();
    expect([heads, count]).toMatchObject([[{ chain: "0/changes", sequence: 450 }], 450]);
    const mend = (head: { records: AuditRecord[]; end: object }) => {
      const { sequence, hash } = head.records.at(-1)!;
      head.end = { sequence, hash };
    };
    store.edit(HEAD, (head) => {
      const forged = { ...head.records.pop()!, caller: "x", chain: "0/changes" };
      const hash = hashOf({ ...forged, previousHash: head.records.at(-1)!.hash });
      head.records.push({ ...forged, hash });
      mend(head);
    });
    expect((await verify()).problems).toEqual([]);
    expect((await verify(heads)).problems[0]!.message).toContain("differs from the kept head");
    store.edit(HEAD, (head) => head.records.pop());
    store.edit(HEAD, mend);
    expect((await verify()).problems).toEqual([]);
    expect((await verify(heads)).problems[0]!.message).toBe("was kept, but the chain ends at 449");
    await changes(audit, ["shop/later"]);
    expect((await verify()).problems[0]!.message).toContain("found the end of the chain lost");
  });
});
