/** Runs the list of behaviours against the installed package of each language. All share one cluster, and one kill. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { PATIENTLY } from "../cluster-cases/clients.ts";
import { ACROSS_A_KILL, BEHAVIOURS } from "./behaviours.ts";
import { Driver } from "./driver.ts";
import { install, type Language, LANGUAGES, outputOfExample, run } from "./languages.ts";
import type { Scene } from "./scene.ts";
import { type SecureCluster, startSecureCluster } from "./secure-cluster.ts";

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

function sceneOf(language: Language): Scene {
  const name = `${language.name}-${++scenes}-x`;
  const { endpoints, token, certificate } = cluster;
  const usual = { endpoints, token, ca: certificate.cert, inOrder: true };
  const connect: Scene["connect"] = (options) =>
    drivers.get(language)!.connect({ ...usual, timeoutMs: PATIENTLY.timeout, ...options });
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

describe("across the kill of its node", { timeout: BEHAVIOUR_MS_MAX }, () => {
  const cases = LANGUAGES.flatMap((language) =>
    Object.entries(ACROSS_A_KILL).map(([title, begin]) => ({ language, title, begin })),
  );
  let outcomes: Promise<void>[];

  beforeAll(async () => {
    const begun = cases.map(({ language, begin }) => begin(sceneOf(language)));
    await Promise.allSettled(begun);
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
