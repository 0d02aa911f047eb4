/** Ten ordinary changes of a chat agent without hooks. No conversation loses a word, or the deployment says what to write. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { parse } from "yaml";
import type { CaxtonError } from "../../src/base/errors.ts";
import { AgentKernel } from "../support/agent-kernel.ts";

const KEYS = Array.from({ length: 200 }, (_, i) => i);
const clientOf = (release: number): string =>
  `export class OpenAI { #release = ${release}; apiKey = "k"; release() { return this.#release; } }`;

let node: AgentKernel;
let client = clientOf(6);
let spec: object = { reentrant: true };
let source = `
  import { OpenAI } from "openai";
  const PROMPT = "Be helpfull.";
  const history = [{ role: "system", content: PROMPT }];
  const user = { name: "" };
  let client, approve;
  export async function onMessage({ text }, ctx) {
    client ??= new OpenAI();
    if (text === "order") return new Promise((resolve) => (approve = resolve)).finally(() => (approve = undefined));
    if (text === "yes") return approve() ?? PROMPT;
    user.name ||= "Ada " + ctx.key;
    history.push({ role: "user", content: text });
    /* handler */
    return JSON.stringify([history.slice(1).map(({ content }) => content), history[0].content, client.release(), user /* reply */]);
  }`;
const said = KEYS.map((): string[] => []);

beforeAll(async () => {
  node = await AgentKernel.start();
});

afterAll(async () => {
  await node.stop();
});

const deploy = (upgrade: object = {}) =>
  node.deploy(
    "chat",
    { "index.ts": source, "node_modules/openai/index.js": client },
    { ...spec, ...upgrade },
  );

async function edit(...changes: [from: string, to: string][]): Promise<void> {
  for (const [from, to] of changes) source = source.replaceAll(from, to);
  await deploy();
}

/** Checks the history of each of these conversations. Returns the rest of the first one's reply. */
async function talk(keys: readonly number[]): Promise<unknown[]> {
  const replies = await Promise.all(
    keys.map(async (key) => {
      const text = `word ${said[key]!.length} of ${key}`;
      said[key]!.push(text);
      const [history, ...rest] = JSON.parse(await node.ask(`chat/${key}`, text)) as unknown[];
      expect(history).toEqual(said[key]);
      return rest;
    }),
  );
  return replies[0]!;
}

test("the second week of a chat agent", { timeout: 180_000 }, async () => {
  // After each change a few conversations go on. The others sleep through several versions.
  let change = 0;
  const some = (): number[] => [0, ...KEYS.slice(++change * 10, change * 10 + 4)];
  await deploy();
  await talk(KEYS);
  void node.ask("chat/199", "order");
  await talk([199]);

  await edit(["helpfull", "helpful"]);
  expect(await talk(some())).toEqual(["Be helpful.", 6, { name: "Ada 0" }]);

  spec = { ...spec, config: { tone: "Be brief." } };
  await edit(["history[0].content,", 'history[0].content + ctx.config("tone"),']);
  client = clientOf(7);
  await edit(['{ name: "" }', '{ name: "", language: "en" }']);
  expect(await talk(some())).toEqual([
    "Be helpful.Be brief.",
    7,
    { name: "Ada 0", language: "en" },
  ]);

  await edit(
    ['language: "en"', 'language: "en", topics: []'],
    ["/* handler */", "user.topics.push(1); /* handler */"],
  );
  expect((await talk(some()))[2]).toMatchObject({ topics: [1] });

  source = source.replaceAll("history", "turns");
  const { code, findings } = await deploy().then(
    () => expect.fail("the rename was not refused"),
    (error: unknown) => error as CaxtonError,
  );
  expect(code).toBe("MEMORY_STATE_WOULD_BE_LOST");
  await deploy(parse(/upgrade: \{ rename: .*?\} \}/.exec(findings[0]!.hint!)![0]) as object);
  await talk(some());

  await edit(
    ["let client,", "class Meter { #n = 0; add() { return ++this.#n; } } let meter, client,"],
    ["/* reply */", ", (meter ??= new Meter()).add() /* reply */"],
  );
  await talk(some());
  await edit(
    ["let meter,", "let meter, idle,"],
    ["/* handler */", "clearTimeout(idle); idle = setTimeout(expire, 86_400_000);"],
    [
      "export async",
      "const expire = () => {}; export const importTimers = ([t]) => t && (idle = setTimeout(expire, t.dueMs - Date.now())); export async",
    ],
  );
  expect((await talk(some()))[3]).toBe(2);

  await edit(
    ['name: "",', 'first: "", last: "",'],
    ['user.name ||= "Ada " + ctx.key;', ""],
    [
      "export async",
      'export const migrations = [{ name: "split", run({ user }) { [user.first, user.last] = user.name.split(" "); delete user.name; } }]; export async',
    ],
  );
  // The approval was pending all week, on the code of the first day.
  expect(await node.ask("chat/199", "yes")).toBe("Be helpfull.");
  expect((await talk([199]))[2]).toEqual({
    first: "Ada",
    last: "199",
    language: "en",
    topics: [1],
  });
  expect((await talk(KEYS)).slice(1)).toEqual([
    7,
    { first: "Ada", last: "0", language: "en", topics: [1, 1, 1, 1, 1] },
    3,
  ]);
});
