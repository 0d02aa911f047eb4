import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { EXIT } from "../../src/base/exit-codes.ts";
import { runCommand } from "../support/command-line.ts";
import { type ServerProcess, startServerProcess } from "../support/server.ts";
import { fixtureModule } from "../support/wire.ts";

const OPERATOR = "operator-token-of-the-apply-tests-0123456789";
const root = mkdtempSync(join(tmpdir(), "caxton-apply-access-"));
let server: ServerProcess;
let admin: CaxtonClient;

beforeAll(async () => {
  server = await startServerProcess({ env: { CAXTON_OPERATOR_TOKEN: OPERATOR } });
  admin = connect({ endpoint: server.endpoint, token: OPERATOR });
});

afterAll(async () => {
  admin.close();
  await server.dispose();
  rmSync(root, { recursive: true });
});

const document = (kind: string, name: string, spec = "{}") =>
  `apiVersion: caxton/v1\nkind: ${kind}\nmetadata: {name: ${name}}\nspec: ${spec}\n`;
const grant = (name: string, subjects: string, role: string, scope: string) =>
  document("Grant", name, `{subjects: [${subjects}], role: ${role}, scope: "${scope}"}`);
const agent = (namespace: string, spec = "{}") => ({
  "cart/agent.yaml": document("Agent", `cart, namespace: ${namespace}`, spec),
  "cart/echo.wasm": fixtureModule("echo"),
});

function write(folder: string, files: Record<string, string | Buffer>): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, folder, name)), { recursive: true });
    writeFileSync(join(root, folder, name), content);
  }
  return join(root, folder);
}

const applyAs = (token: string, path: string, ...options: string[]) =>
  runCommand(["apply", "-f", path, ...options], {
    CAXTON_ENDPOINT: server.endpoint,
    CAXTON_TOKEN: token,
  });

async function apply(path: string, ...options: string[]): Promise<string> {
  const { code, stdout, stderr } = await applyAs(OPERATOR, path, ...options);
  expect(code, stderr).toBe(EXIT.ok);
  return stdout.replaceAll(`${root}/`, "");
}

async function grantsIn(namespace: string): Promise<string[]> {
  const { grants } = await admin.access.listGrants({});
  const within = grants.filter(({ scope }) => scope.split("/")[0] === namespace);
  return within.map(({ subject, role, scope }) => `${subject} ${role} ${scope}`).sort();
}

test("applies namespaces, roles, grants and agents in this order, whatever their order in the files", async () => {
  const folder = write("shop", {
    ...agent("shop", "{subscribe: [pay.done]}"),
    "team.yaml": [
      `# The shop.\n---\n${grant("support", "group:help, user@default:ada", "support", "shop/*")}`,
      document("Role", "support", "{permissions: [contents.read, agents.view]}"),
      document("Namespace", "shop", "{topics: {subscribe: [pay.done]}}"),
      "",
    ].join("---\n"),
  });
  const preview = await apply(folder, "--dry-run");
  expect(preview).toMatch(
    /^namespace shop would be created from shop\/team.yaml\n[^]*\+ +- pay.done\n/,
  );
  expect(preview).toContain(
    "role support would be created from shop/team.yaml\n  permissions:\n    +agents.view\n",
  );
  expect(preview).toContain("  grants:\n    +group:help support shop");
  expect((await admin.namespaces.listNamespaces({})).namespaces).toEqual([]);
  expect(await apply(folder)).toMatch(
    /^namespace shop is created\nrole support is created\ngrant support is created\nshop\/cart is deployed.*\n4 created\n$/,
  );
  expect(await grantsIn("shop")).toEqual(["group:help support shop", "user:ada support shop"]);
  expect(await apply(folder, "--exit-code")).toMatch(/\n4 unchanged\n$/);

  // The dry run of the agent must see the namespace as it will be.
  write("shop", { "team.yaml": document("Namespace", "shop") });
  const { code, stderr } = await applyAs(OPERATOR, folder);
  expect([code, stderr]).toEqual([
    EXIT.invalid,
    expect.stringContaining("pay.done is not allowed"),
  ]);
  expect(await grantsIn("shop")).toHaveLength(2);
});

test("an assumed namespace counts only in a dry run", async () => {
  await apply(write("closed", { "namespace.yaml": document("Namespace", "closed") }));
  const request = {
    manifest: agent("closed", "{subscribe: [pay.done]}")["cart/agent.yaml"],
    source: { $case: "module" as const, value: fixtureModule("echo") },
    assumedNamespace: document("Namespace", "closed", "{topics: {subscribe: [pay.done]}}"),
  };
  await admin.deploy({ ...request, dryRun: true });
  await expect(admin.deploy(request)).rejects.toMatchObject({ code: "TOPIC_NOT_ALLOWED" });
});

test("revokes what an edit drops, and with --prune the grants of a file that is gone", async () => {
  await admin.access.createGrant({ subject: "user:by-hand", role: "viewer", scope: "pay" });
  await apply(write("pay-other", { "g.yaml": grant("g", "user:other", "viewer", "pay") }));
  const folder = write("pay", {
    "devs.yaml": grant("devs", "user:ada, user:bo, user:moves", "reader", "pay"),
    "ops.yaml": grant("ops", "user:cy", "operator", "pay"),
    "namespace.yaml": document("Namespace", "pay"),
  });
  await apply(folder);
  write("pay", {
    "devs.yaml": grant("devs", "user:ada", "reader", "pay"),
    "more.yaml": grant("more", "user:moves", "reader", "pay"),
  });
  rmSync(join(folder, "ops.yaml"));
  expect(await apply(folder, "--dry-run")).toContain("grant user:bo reader pay would be revoked\n");
  expect(await grantsIn("pay")).toHaveLength(6);
  expect(await apply(folder)).toMatch(
    /user:bo reader pay is revoked\n.*user:cy operator pay is no longer declared/,
  );
  expect(await grantsIn("pay")).not.toContain("user:bo reader pay");
  expect((await applyAs(OPERATOR, folder, "--prune")).stderr).toContain(
    "--prune would delete the grant user:cy operator pay,",
  );
  await apply(folder, "--prune", "--yes", "--namespace", "staging");
  write("pay", { "devs.yaml": grant("devs", "", "reader", "pay") });
  expect(await apply(join(folder, "devs.yaml"))).toMatch(/\n1 deleted, 1 unchanged\n$/);
  expect(await grantsIn("pay")).toContain("user:cy operator pay");
  await apply(folder, "--prune", "--yes");
  expect(await grantsIn("pay")).toEqual([
    "user:by-hand viewer pay",
    "user:moves reader pay",
    "user:other viewer pay",
  ]);
});

test.each([
  [grant("g", "ada", "viewer", "bad"), "spec.subjects.0 (document at line 5): must be token:NAME"],
  [grant("g", "user:ada", "veiwer", "bad"), 'There is no role "veiwer"'],
  [grant("g", "user:ada", "viewer", "Bad Scope"), "scope: must be *"],
  [document("Role", "r", "{permissions: [agents.veiw]}"), "Did you mean"],
  [document("Role", "admin", "{permissions: []}"), "is a built-in role"],
  [document("Namespace", "bad"), "declares the namespace bad too"],
  [document("Namespace", "worse", "{calers: []}"), "spec.calers: unknown key"],
  [document("Agent", "cart"), "Give each agent a file of its own"],
  ["kind: Grant\nkind: Role\n", "line 7, column 1"],
])("changes nothing if a document is wrong: %#", async (second, message) => {
  const folder = write("bad", { "all.yml": `${document("Namespace", "bad")}---\n${second}` });
  const { code, stderr } = await applyAs(OPERATOR, folder);
  expect([code, stderr]).toEqual([EXIT.invalid, expect.stringContaining(message)]);
  await expect(admin.namespaces.getNamespace({ name: "bad" })).rejects.toMatchObject({
    code: "NAMESPACE_NOT_FOUND",
  });
});

test("a team applies its agents beside manifests that it may read but not change, and causes no refusal", async () => {
  const tokenOf = async (name: string, role: string) =>
    (await admin.tokens.createToken({ name, role, scope: "blog" })).secret;
  const [deployer, lead] = [
    await tokenOf("blog-ci", "deployer"),
    await tokenOf("blog-lead", "admin"),
  ];
  const folder = write("blog", agent("blog"));
  expect(await applyAs(deployer, folder, "--prune")).toMatchObject({ code: EXIT.ok });
  const namespace = document(
    "Namespace",
    "blog",
    "{callers: [shop], sharedSecrets: [], quota: {storedBytesMax: 1Gi}}",
  );
  await apply(
    write("blog", {
      "team.yaml": `${namespace}---\n${document("Role", "peek", "{permissions: [agents.view]}")}`,
    }),
  );
  expect((await applyAs(deployer, folder)).stdout).toMatch(/\n3 unchanged\n$/);
  write("blog", { "grants.yaml": grant("readers", "group:blog", "peek", "blog") });
  expect((await applyAs(lead, folder)).stdout).toMatch(/\n1 created, 3 unchanged\n$/);
  expect(
    (await admin.audit.listAuditRecords({ refused: true })).records.filter(({ caller }) =>
      caller.startsWith("token:blog"),
    ),
  ).toEqual([]);

  expect((await applyAs(deployer, folder)).stderr).toContain("lacks the permission access.grant");
  write("blog", {
    "team.yaml": namespace.replace("[shop]", '["*"]'),
    "grants.yaml": grant("readers", "group:blog", "viewer", "*"),
  });
  const { code, stderr } = await applyAs(lead, folder);
  expect(code).toBe(EXIT.invalid);
  expect(stderr).toMatch(/team.yaml: .*server.configure[^]*grants.yaml: .*access.grant for \*/);
  expect(await grantsIn("blog")).toEqual(["group:blog peek blog"]);
});
