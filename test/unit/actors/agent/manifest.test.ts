import { describe, expect, test } from "vitest";
import { groupPartitionFindings } from "../../../../src/actors/agent/group-partitions.ts";
import { compileManifest } from "../../../../src/actors/agent/manifest.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { CaxtonError } from "../../../../src/base/errors.ts";

const { limits } = loadConfig({ sets: ["limits.memoryBytesMax=8589934592"] });
const HEAD = "apiVersion: caxton/v1\nkind: Agent\n";
const MINIMAL = `${HEAD}metadata: {name: counter}\n`;

function findings(text: string): string[] {
  try {
    compileManifest(text, limits);
  } catch (error) {
    if (!(error instanceof CaxtonError)) throw error;
    expect(error.code).toBe("INVALID_MANIFEST");
    return error.findings.map(({ at, message, hint }) =>
      [`${at}: ${message}`, ...(hint === undefined ? [] : [hint])].join(" | "),
    );
  }
  throw new Error("the manifest was accepted");
}

describe("compileManifest", () => {
  const withContents = (value: string): string =>
    `${MINIMAL}spec:
  schedules: [{name: a, cron: "* * * * *", content: ${value}}]
  tools: [{name: a, description: b, input: {type: object, maxProperties: 9223372036854775807}, content: {a: [${value}]}}]`;

  test.for(["1234567890123456789", "-9007199254740993", "0xffffffffffffffff", ".inf", ".nan"])(
    "refuses the content %s, which would arrive as another value",
    (value) => {
      const refusal = expect.stringContaining(`${value} would be sent as`) as unknown;
      expect(findings(withContents(value))).toEqual([refusal, refusal]);
    },
  );

  test.for([
    ["{sentBytesMax: 8MiB}", 4_194_304],
    ["{sentBytesMax: 8MiB, messageBytesMax: 8MiB}", 8_388_608],
    ["{sentBytesMax: 8MiB, mailboxBytesMax: 1MiB}", 1_048_576],
    ["{sentBytesMax: 300000}", 262_144],
    ["{sentBytesMax: 100000}", 100_000],
    ["{sentBytesMax: 128MiB}", 33_554_432],
  ] as const)("with the limits %s, a message may have %i bytes", ([given, bytes]) => {
    const manifest = compileManifest(`${MINIMAL}spec: {limits: ${given}}`, limits);
    expect(manifest.limits.messageBytesMax).toBe(bytes);
  });

  test.for(["9007199254740992", "1000000000000000000000", "1e30", "0.1"])(
    "keeps the content %s",
    (value) => {
      expect(compileManifest(withContents(value), limits).schedules[0]!.content).toBe(
        Number(value),
      );
    },
  );

  test.for([
    ["```yaml\n" + MINIMAL + "```\n", "Remove the lines"],
    [MINIMAL.replace("kind: ", "kind:\u00a0"), "no-break spaces"],
    [`${HEAD}metadata:\n\u00a0\u00a0name: counter\n`, "no-break spaces"],
  ] as const)("names what a paste has left in %j", ([text, hint]) => {
    expect(findings(text).join()).toContain(hint);
  });

  test("takes an empty description for none", () => {
    const text = `${HEAD}metadata:\n  name: counter\n  description:\n`;
    expect(compileManifest(text, limits)).toEqual(compileManifest(MINIMAL, limits));
  });

  test("fills in all defaults", () => {
    expect(compileManifest(MINIMAL, limits)).toEqual({
      namespace: "default",
      name: "counter",
      description: "",
      durability: "durable",
      reentrant: false,
      limits: {
        memoryPagesMax: 256,
        tableElementsMax: 10_000,
        fuelPerMessage: 5_000_000_000,
        fuelPerDeployment: 50_000_000_000,
        callDepthMax: 1000,
        mailboxMessagesMax: 10_000,
        mailboxBytesMax: 67_108_864,
        mailboxReserveBytes: 469_762_048,
        messageBytesMax: 33_554_432,
        sentBytesMax: 268_435_456,
        effectsBytesMax: 524_288,
        stateBytesMax: 1_048_576,
        timersMax: 1000,
        asksPendingMax: 1000,
      },
      attemptsMax: 3,
      backoff: { initialMs: 100, maxMs: 10_000, factor: 2 },
      supervision: { restartsMax: 3, windowMs: 3_600_000, groups: [] },
      upgrade: {},
      config: {},
      flags: {},
      egress: [],
      schedules: [],
      http: [],
    });
  });

  test("accepts JSON", () => {
    const json = JSON.stringify({
      apiVersion: "caxton/v1",
      kind: "Agent",
      metadata: { name: "counter" },
    });
    expect(compileManifest(json, limits)).toEqual(compileManifest(MINIMAL, limits));
  });

  test("keeps the given values", () => {
    const text = `${HEAD}metadata: {name: bank, namespace: finance, description: keeps accounts}
spec:
  durability: ephemeral
  reentrant: true
  limits: {memoryPagesMax: 16, fuelPerMessage: 5000, messageBytesMax: 100, effectsBytesMax: 200}
  attemptsMax: 7
  backoff: {initialMs: 1, maxMs: 2, factor: 1.5}
  supervision:
    restartsMax: 0
    windowMs: 5000
    groups: [{name: pair, strategy: rest_for_one, members: [a, b]}]
  config: {currency: EUR}
  flags: {audit: true}
`;
    expect(compileManifest(text, limits)).toMatchObject({
      namespace: "finance",
      name: "bank",
      description: "keeps accounts",
      durability: "ephemeral",
      reentrant: true,
      limits: {
        memoryPagesMax: 16,
        fuelPerMessage: 5000,
        messageBytesMax: 100,
        effectsBytesMax: 200,
      },
      attemptsMax: 7,
      backoff: { initialMs: 1, maxMs: 2, factor: 1.5 },
      supervision: {
        restartsMax: 0,
        windowMs: 5000,
        groups: [{ name: "pair", strategy: "rest_for_one", members: ["a", "b"] }],
      },
      config: { currency: "EUR" },
      flags: { audit: true },
    });
  });

  test("freezes the manifest and its parts", () => {
    const manifest = compileManifest(MINIMAL, limits);
    for (const part of [manifest, manifest.limits, manifest.supervision, manifest.config]) {
      expect(Object.isFrozen(part)).toBe(true);
    }
  });

  test("lowers defaults to the node's limits", () => {
    const sizes = { messageBytesMax: 1000, effectsBytesMax: 2000 };
    const node = { ...limits, ...sizes, fuelPerMessageMax: 3000 };
    expect(compileManifest(MINIMAL, node).limits).toMatchObject({ ...sizes, fuelPerMessage: 3000 });
  });

  test.each([
    ["turnTimeoutMs: 10", 50_000_000],
    ["turnTimeoutMs: 10, fuelPerMessage: 2000", 2000],
    ["turnTimeoutMs: 60000", limits.fuelPerMessageMax],
  ])("converts a time limit into fuel: %s", (text, fuelPerMessage) => {
    const manifest = compileManifest(`${MINIMAL}spec: {limits: {${text}}}`, limits);
    expect(manifest.limits.fuelPerMessage).toBe(fuelPerMessage);
  });
});

describe("rejects", () => {
  test.each([
    [
      "an empty text",
      "",
      ["apiVersion: is required", "kind: is required", "metadata: is required"],
    ],
    [
      "an unknown key",
      `${MINIMAL}spec: {limits: {memoryPageMax: 1}}`,
      ['spec.limits.memoryPageMax: unknown key | Did you mean "memoryPagesMax"?'],
    ],
    [
      "an unknown apiVersion",
      "apiVersion: caxton/v2\nkind: Agent\nmetadata: {name: a}",
      ['apiVersion: expected one of "caxton/v1", found "caxton/v2" | Did you mean "caxton/v1"?'],
    ],
    [
      "a bad name",
      `${HEAD}metadata: {name: Counter_1}`,
      ["metadata.name: must be 1 to 63 of a-z, 0-9 and -"],
    ],
    [
      "a limit of zero",
      `${MINIMAL}spec: {limits: {timersMax: 0}}`,
      ["spec.limits.timersMax: must be at least 1, found 0"],
    ],
    [
      "more memory than WebAssembly allows",
      `${MINIMAL}spec: {limits: {memoryPagesMax: 16385}}`,
      ["spec.limits.memoryPagesMax: must be at most 16384, found 16385"],
    ],
    [
      "limits above those of the node",
      `${MINIMAL}spec: {limits: {messageBytesMax: 33554433, effectsBytesMax: 524289, fuelPerMessage: 1000000000000}}`,
      [
        "spec.limits.messageBytesMax: must be at most the node's limits.messageBytesMax (33554432), found 33554433",
        "spec.limits.effectsBytesMax: must be at most the node's limits.effectsBytesMax (524288), found 524289",
        "spec.limits.fuelPerMessage: must be at most the node's limits.fuelPerMessageMax (20000000000), found 1000000000000",
      ],
    ],
    [
      "a mailbox smaller than a message",
      `${MINIMAL}spec: {limits: {mailboxBytesMax: 10, messageBytesMax: 262144}}`,
      ["spec.limits.mailboxBytesMax: must be at least messageBytesMax (262144), found 10"],
    ],
    [
      "a back-off that shrinks",
      `${MINIMAL}spec: {backoff: {initialMs: 10, maxMs: 9}}`,
      ["spec.backoff.maxMs: must be at least initialMs (10), found 9"],
    ],
    [
      "a number as config",
      `${MINIMAL}spec: {config: {rate: 5}}`,
      ["spec.config.rate: expected a string, found 5 | Put it in quotes."],
    ],
    [
      "a string as flag",
      `${MINIMAL}spec: {flags: {on: "yes"}}`,
      ['spec.flags.on: expected a boolean, found "yes" | Write true or false, without quotes.'],
    ],
    [
      "a group without members",
      `${MINIMAL}spec: {supervision: {groups: [{name: g, strategy: one_for_all, members: []}]}}`,
      ["spec.supervision.groups.0.members: the number of items must be at least 1, found []"],
    ],
    [
      "an unknown strategy",
      `${MINIMAL}spec: {supervision: {groups: [{name: g, strategy: one_for_al, members: [a]}]}}`,
      [
        'spec.supervision.groups.0.strategy: expected one of "one_for_one", "one_for_all", "rest_for_one", found "one_for_al" | Did you mean "one_for_all"?',
      ],
    ],
    [
      "duplicate members and group names",
      `${MINIMAL}spec: {supervision: {groups: [{name: g, strategy: one_for_all, members: [a, a]}, {name: g, strategy: one_for_all, members: [b]}]}}`,
      [
        'spec.supervision.groups.0.members: "a" is listed twice',
        'spec.supervision.groups.1.name: two groups have the name "g"',
      ],
    ],
    [
      "schedules that can't run",
      `${MINIMAL}spec: {schedules: [{name: a, cron: 61 * * * *}, {name: b, cron: 0 9 31 2 *, timezone: Mars/Base}, {name: c, cron: daily}]}`,
      [
        "spec.schedules.0.cron: Invalid value for minute: 61",
        "spec.schedules.1.cron: never comes",
        "spec.schedules.1.timezone: must be the name of a time zone, such as Europe/Berlin",
        "spec.schedules.2.cron: must be five fields (minute, hour, day of month, month, day of week), such as 0 9 * * MON-FRI, or @yearly, @monthly, @weekly, @daily or @hourly",
      ],
    ],
    [
      "two schedules with one name, and a large content",
      `${MINIMAL}spec: {schedules: [{name: a, cron: "@daily"}, {name: a, cron: "@daily", content: [${"x".repeat(16_384)}]}]}`,
      [
        'spec.schedules.1.name: two schedules have the name "a"',
        "spec.schedules.1.content: must have at most 16384 bytes, found 16388",
      ],
    ],
    [
      "a schedule that would drop the runs that it makes up for",
      `${MINIMAL}spec: {schedules: [{name: a, cron: "@daily", missed: all, overlap: skip}]}`,
      [expect.stringContaining("spec.schedules.0.overlap: would drop the runs")],
    ],
    [
      "tools that can't be called",
      `${MINIMAL}spec: {tools: [{name: a.b, description: x}, {name: c, description: x, input: {type: object, properties: {k: {type: string}}}, key: "{k}"}, {name: d, description: x, input: {type: object, properties: {k: {type: text}}}}]}`,
      [
        "spec.tools.0.name: must have only A-Z, a-z, 0-9, _ and -",
        "spec.tools.1.key: uses {k}, which input does not require",
        'spec.tools.2.input: is no JSON Schema: it has the unknown type "text"',
      ],
    ],
    ["a list", "- a", ["line 1: expected keys with values"]],
    ["plain text", "hello", ["line 1: expected keys with values"]],
  ])("%s", (_, text, expected) => {
    expect(findings(text)).toEqual(expected);
  });

  test("config and flags that are too long", () => {
    const config = JSON.stringify({ big: "x".repeat(65_536) });
    const flags = JSON.stringify({ ["y".repeat(65_537)]: true });
    expect(findings(`${MINIMAL}spec: {config: ${config}, flags: ${flags}}`)).toEqual([
      "spec.config: must have at most 65536 characters, found 65539",
      "spec.flags: must have at most 65536 characters, found 65537",
    ]);
  });

  test("broken YAML, with line and column", () => {
    expect(findings("apiVersion: [\n")[0]).toMatch(/^line \d+, column \d+: /);
  });

  test("YAML aliases that expand exponentially", () => {
    const levels = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"];
    for (let i = 1; i < 9; i++) {
      levels.push(
        `a${i}: &a${i} [${Array(10)
          .fill(`*a${i - 1}`)
          .join(", ")}]`,
      );
    }
    expect(findings(levels.join("\n"))[0]).toContain("alias");
  });

  test("several mistakes, with a finding for each", () => {
    const text = "apiVersion: caxton/v1\nkind: Agent\nmetadata: {nam: x}\nspec: {attemptsMax: 0}\n";
    expect(findings(text)).toEqual([
      "metadata.name: is required",
      'metadata.nam: unknown key | Did you mean "name"?',
      "spec.attemptsMax: must be at least 1, found 0",
    ]);
  });
});

describe("groupPartitionFindings", () => {
  const group = (members: string) =>
    compileManifest(
      `${MINIMAL}spec: {supervision: {groups: [{name: g, strategy: one_for_all, members: [${members}]}]}}`,
      limits,
    );
  test("accepts members in one partition", () => {
    expect(groupPartitionFindings(group("a, e, i"), 4)).toEqual([]);
  });

  test("reports members in other partitions, with keys that would work", () => {
    expect(groupPartitionFindings(group("a, b, e"), 4)).toEqual([
      {
        at: "spec.supervision.groups.0.members",
        message: 'the members of "g" must be in one partition: "a" in 1, "b" in 0, "e" in 1',
        hint: 'Keys in partition 1: "b-4" for "b".',
      },
    ]);
  });
});
