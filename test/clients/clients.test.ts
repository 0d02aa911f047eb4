/** Runs the list of behaviours against the installed package of each language. All share one cluster, and one kill. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { connect as connectTo } from "../../sdk/client-ts/index.ts";
import { PATIENTLY } from "../cluster-cases/clients.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { TaskAgent } from "../support/task-agent.ts";
import { ACROSS_A_KILL, BEHAVIOURS } from "./behaviours.ts";
import { Driver } from "./driver.ts";
import { install, type Language, LANGUAGES, outputOfExample, run } from "./languages.ts";
import type { Scene } from "./scene.ts";
import { type SecureCluster, startSecureCluster } from "./secure-cluster.ts";
import { beginOutage, HELD, serving, TASKS } from "./task-behaviours.ts";
import { TaskNode, taskOf } from "./task-node.ts";

const BEHAVIOUR_MS_MAX = 120_000;

const folder = mkdtempSync(join(tmpdir(), "caxton-clients-"));
const drivers = new Map<Language, Driver>();
let cluster: SecureCluster;
let scenes = 0;

beforeAll(async () => {
  const libraries = new Set(LANGUAGES.map(({ library }) => library));
  await Promise.all([...libraries].map((library) => install(library, join(folder, library))));
  cluster = await startSecureCluster(folder);
  for (const language of LANGUAGES) {
    const { driver, library } = language;
    drivers.set(language, new Driver(driver, join(folder, library)));
  }
  return async () => {
    for (const driver of drivers.values()) driver.kill();
    cluster.admin.close();
    await cluster.nodes.dispose();
  };
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

function sceneOf(language: Language, driver = drivers.get(language)!): Scene {
  const name = `${language.name}-${++scenes}-x`;
  const { endpoints, token, certificate } = cluster;
  const usual = { endpoints, token, ca: certificate.cert, inOrder: true };
  const connect: Scene["connect"] = (options) =>
    driver.connect({ ...usual, timeoutMs: PATIENTLY.timeout, ...options });
  return { ...cluster, name, to: `default/counter/${name}`, folder, connect };
}

/** Rejects with the program's standard error if it fails. */
function runProgram({ library }: Language, [program, ...args]: readonly string[]) {
  const env = {
    ...process.env,
    CAXTON_ENDPOINT: cluster.endpoints.join(","),
    CAXTON_TOKEN: cluster.token,
    CAXTON_CA_FILE: cluster.certificate.certFile,
  };
  return run(program!, args, { cwd: join(folder, library), env, timeout: BEHAVIOUR_MS_MAX });
}

describe.each(LANGUAGES)("$name", { timeout: BEHAVIOUR_MS_MAX }, (language) => {
  for (const [title, behaviour] of Object.entries(BEHAVIOURS)) {
    test(title, () => behaviour(sceneOf(language)));
  }

  test("runs the example of its README", async () => {
    const printed = await runProgram(language, language.example[1]);
    expect(printed).toEqual({ stdout: outputOfExample(language), stderr: "" });
  });

  const { ownTests } = language;
  if (ownTests) test("passes its own tests", () => runProgram(language, ownTests));
});

// These mostly wait for the server, so all languages run at once.
describe.each(Object.entries(TASKS))("%s", { timeout: BEHAVIOUR_MS_MAX }, (_, behaviour) => {
  test.concurrent.for(LANGUAGES)("with tasks in $name", (language) => behaviour(sceneOf(language)));
});

describe(
  "leaves the task of a killed program to another one",
  { timeout: BEHAVIOUR_MS_MAX },
  () => {
    test.concurrent.for(LANGUAGES)("in $name", async (language, { onTestFinished }) => {
      const doomed = new Driver(language.driver, join(folder, language.library));
      onTestFinished(() => doomed.kill());
      const scene = sceneOf(language);
      const first = await serving(await sceneOf(language, doomed).connect(), scene.name);
      const outcome = scene.agent.run({ queue: scene.name, inputs: ["hold"], retryDelayMs: 0 });
      const [lost] = await first.attempted(1);
      doomed.kill();
      const second = await serving(await scene.connect(), scene.name);
      await second.release();
      expect(await outcome).toMatchObject(HELD);
      expect(second.attempts()).toEqual([{ ...lost, attempt: 2 }]);
    });
  },
);

describe("with a single server", { timeout: BEHAVIOUR_MS_MAX }, () => {
  const directory = join(folder, "single");
  let server: ServerProcess;
  let agent: TaskAgent;

  beforeAll(async () => {
    server = await startServerProcess({ directory });
    const client = connectTo({ endpoint: server.endpoint, timeoutMs: PATIENTLY.timeout });
    agent = new TaskAgent({ client }, "typescript");
    await agent.deploy();
    return async () => {
      client.close();
      await server.dispose();
    };
  });

  test.for(LANGUAGES)("$name serves the queue of its README until Ctrl-C", async (language) => {
    const [program, ...args] = language.taskExample;
    const env = { ...process.env, CAXTON_ENDPOINT: server.endpoint };
    const child = spawn(program!, args, { cwd: join(folder, language.library), env });
    const ended = Promise.all([text(child.stderr), once(child, "close")]);
    const outcome = agent.run({ queue: "shout", inputs: ["tea"] }, language.name);
    const early = await Promise.race([outcome, ended]).finally(() => child.kill("SIGINT"));
    expect(early).toMatchObject({ result: "TEA" });
    // The JVM reports the signal in its exit code, also after its shutdown hooks.
    expect(await ended).toEqual(["", [language.name === "java" ? 130 : 0, null]]);
  });

  test("no library starts a task that has lost its lease while the program was frozen", async () => {
    const checks = LANGUAGES.map(async (language) => {
      const [driver, queue] = [drivers.get(language)!, `${language.name}-frozen`];
      const client = await driver.connect({ endpoints: [server.endpoint] });
      const program = await serving(client, queue, { leaseMs: 3000 });
      await program.release();
      using node = await TaskNode.start();
      const other = await driver.connect({ endpoints: [node.endpoint] });
      const renewed = await serving(other, `${queue}-renewed`, { leaseMs: 3000 });
      process.kill(driver.pid, "SIGSTOP");
      const order = { queue, inputs: ["hold"], attemptsMax: 1, timeoutMs: 6000 };
      try {
        await agent.send({ ...order, idempotencyKey: "old" });
        // A renewal that waits in a buffer is as old as its task.
        node.write({ tasks: [taskOf("old", "nothing")] });
        node.write({ renewed: ["old"] });
        await agent.outcomes(queue);
      } finally {
        process.kill(driver.pid, "SIGCONT");
      }
      const heard = node.requests.length;
      expect(
        await agent.run({ queue, inputs: ["hold"], idempotencyKey: "new" }, `${queue}-2`),
      ).toMatchObject(HELD);
      expect(
        (await program.attempted(1)).map(({ key }) => key),
        queue,
      ).toEqual(["new"]);
      await program.stop();
      // A start or a report would have come before these heartbeats.
      await vi.waitUntil(() => node.requests.length > heard + 3, PATIENTLY);
      expect([renewed.attempts(), node.ended()], queue).toEqual([[], []]);
      await other("close", {});
    });
    await Promise.all(checks);
  });

  test("each library repeats no task and loses no result across a restart", async () => {
    const begun = LANGUAGES.map(async (language) => {
      const client = await drivers.get(language)!.connect({ endpoints: [server.endpoint] });
      return beginOutage(agent, client, language.name);
    });
    const outages = await Promise.all(begun);
    await server.kill("SIGTERM");
    await Promise.all(outages.map(({ during }) => during()));
    server = await startServerProcess({ directory, sets: [`api.grpc.port=${server.grpcPort}`] });
    await Promise.all(outages.map(({ after }) => after()));
  });
});

describe("across the kill of its node", { timeout: BEHAVIOUR_MS_MAX }, () => {
  const cases = Object.keys(ACROSS_A_KILL).flatMap((title) =>
    LANGUAGES.map((language) => ({ language, title })),
  );
  let outcomes: Promise<void>[];

  beforeAll(async () => {
    const begun: Promise<() => Promise<void>>[] = [];
    for (const begin of Object.values(ACROSS_A_KILL)) {
      begun.push(...LANGUAGES.map((language) => begin(sceneOf(language))));
      await Promise.allSettled(begun);
    }
    await cluster.nodes.kill("a");
    outcomes = begun.map(async (goOn) => (await goOn)());
    await Promise.allSettled(outcomes);
  });

  for (const [index, { language, title }] of cases.entries()) {
    test(`${language.name} ${title}`, () => outcomes[index]);
  }
});

test.for(LANGUAGES)(
  "$name lets the program end after its clients are closed, and prints no warning",
  { timeout: BEHAVIOUR_MS_MAX },
  async (language) => {
    expect(await drivers.get(language)!.end()).toEqual({ code: 0, stderr: "" });
  },
);
