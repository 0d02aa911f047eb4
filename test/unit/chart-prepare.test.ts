/** The chart's job against a mock of the API of Kubernetes. test/install runs it against a real one. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { makeCertificate } from "../support/certificates.ts";

const folder = mkdtempSync(join(tmpdir(), "caxton-prepare-"));
afterAll(() => rmSync(folder, { recursive: true }));
const tls = makeCertificate(folder, "kubernetes");
const [token, script] = [join(folder, "token"), join(folder, "prepare.mts")];
const source = join(import.meta.dirname, "../../deploy/helm/caxton/files/prepare.ts");
writeFileSync(token, "token");
writeFileSync(script, readFileSync(source, "utf8").replace(/\/var\/run\/secrets\/[^"]+/, token));

/** Returns the job's errors. `pods` has a letter for each pod: ready, unready, stopping or missing. */
async function prepare(pods: string, values: object): Promise<string> {
  const installed = { storage: "own-nats", replicas: pods.length, secrets: {} };
  const claim = { spec: { resources: { requests: { storage: "15Gi" } } } };
  const objects: Record<string, object> = {
    "configmaps/c": { data: { "installed.json": JSON.stringify(installed) } },
    "statefulsets/c": { spec: { volumeClaimTemplates: [claim] } },
  };
  for (const [n, state] of pods.split("").entries()) {
    if (state === "m") continue;
    const conditions = [{ type: "Ready", status: state === "u" ? "False" : "True" }];
    const metadata = state === "s" ? { deletionTimestamp: "now" } : {};
    objects[`pods/c-${n}`] = { metadata, status: { conditions } };
  }
  const server = createServer(tls, ({ url }, response) => {
    const found = objects[url!.split("/namespaces/n/")[1]!];
    response.writeHead(found ? 200 : 404).end(JSON.stringify(found));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const plan = { ...installed, name: "c", namespace: "n", persistence: { size: "15Gi" } };
  const env = {
    PLAN: JSON.stringify({ ...plan, ...values }),
    KUBERNETES_SERVICE_HOST: "127.0.0.1",
    KUBERNETES_SERVICE_PORT: String((server.address() as AddressInfo).port),
    NODE_EXTRA_CA_CERTS: tls.certFile,
  };
  return new Promise((resolve) => {
    execFile(process.execPath, [script], { env }, (error) => resolve(error?.message ?? ""));
  });
}

test.each([
  ["while a pod is not ready", "urr", {}, "not ready: c-0."],
  ["while pods are stopping or missing", "rsrmr", {}, "not ready: c-1, c-3."],
  ["to another size", "rrr", { persistence: { size: "60Gi" } }, "from 15Gi to 60Gi"],
  ["to another class", "rrr", { persistence: { size: "15Gi", storageClass: "ssd" } }, '"ssd"'],
])("refuses an upgrade %s", async (_, pods, values, reason) => {
  expect(await prepare(pods, values)).toContain(reason);
});

test.each([
  [
    "to more pods, and the same size in another unit",
    "rrr",
    { replicas: 5, persistence: { size: "15360Mi" } },
  ],
  ["that begins with the one pod that is down", "rru", {}],
  ["without a majority", "uur", {}],
  ["that the operator insists on", "urr", { upgradeWhileDegraded: true }],
])("allows an upgrade %s", async (_, pods, values) => {
  expect(await prepare(pods, values)).toBe("");
});
