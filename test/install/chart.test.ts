/** Renders the packed chart without a cluster, as Argo CD does. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { loadConfig } from "../../src/base/config/config.ts";
import { scratchFolder, sh, VERSION } from "./support/installed.ts";

const folder = scratchFolder();
const CHART = '"$DIST/caxton-chart-$VERSION.tgz"';
const EXTRAS =
  "serviceMonitor.enabled=true,networkPolicy.enabled=true,ingress.grpc.enabled=true,ingress.grpc.host=example.org";

interface Rendered {
  readonly kind: string;
  readonly data?: Record<string, string>;
}

const template = (values: string, status = 0) =>
  sh(folder, `helm template shop ${CHART} --set "$VALUES"`, { VALUES: values }, status);

const objectsOf = (values: string) =>
  parseAllDocuments(template(values)).map((each) => each.toJS() as Rendered);

/** Returns the settings as a node reads them. */
function configOf(values: string) {
  const file = join(folder, "config.yaml");
  const { data } = objectsOf(values).find(({ kind }) => kind === "ConfigMap")!;
  writeFileSync(file, data!["config.yaml"]!);
  return loadConfig({ file });
}

test("helm lint finds nothing", () => {
  expect(sh(folder, `helm lint --strict ${CHART} --set ${EXTRAS}`)).toContain("0 chart(s) failed");
});

test("renders the same objects each time, and no Secret", () => {
  const text = template(EXTRAS);
  expect(template(EXTRAS)).toBe(text);
  expect(text).toContain(`image: "localhost/caxton:${VERSION}"`);
  const kinds = objectsOf(EXTRAS).map(({ kind }) => kind);
  expect(kinds).not.toContain("Secret");
  expect(kinds).toEqual(
    expect.arrayContaining(["PodDisruptionBudget", "ServiceMonitor", "NetworkPolicy", "Ingress"]),
  );
});

test("one node has the embedded engine, and two thirds of its volume", () => {
  expect(configOf("replicas=1,persistence.size=3Gi")).toMatchObject({
    storage: { engine: "embedded", sizeBytesMax: 2 * 1024 ** 3 },
    api: {
      tls: { cert: "/secrets/tls/tls.crt" },
      operatorTokenFile: "/secrets/auth/operator-token",
    },
    cluster: { enabled: false },
  });
});

test("two nodes use an existing NATS cluster", () => {
  const login = "nats.existingSecret=login,config.storage.nats.credentialsFile=/secrets/nats/creds";
  const { storage, cluster } = configOf(`replicas=2,nats.servers={nats://a,nats://b},${login}`);
  expect(storage.nats).toMatchObject({ managed: false, servers: "nats://a,nats://b", replicas: 3 });
  expect(cluster).toMatchObject({ enabled: true, peers: "" });
});

test("TLS and tokens can be turned off", () => {
  const values = "tls.enabled=false,auth.enabled=false,cluster.tls.enabled=false";
  const { api, cluster, insecure } = configOf(values);
  expect([api.tls.cert, api.operatorTokenFile, cluster.tls.cert].filter(Boolean)).toEqual([]);
  expect(insecure).toBe(true);
  expect(template(values)).not.toContain("scheme: HTTPS");
});

test("the Ingress of the console leads to its Service, and the nodes know its address", () => {
  const values =
    "ingress.console.enabled=true,ingress.console.host=a.test,ingress.console.tlsSecret=s";
  expect(configOf(values).api.console.url).toBe("https://a.test/");
  expect(template(values)).toContain(
    "service: { name: shop-caxton-console, port: { name: console } }",
  );
});

test("gives the pods the CA of Kubernetes if an issuer needs it, and a service account", () => {
  const mount = "/var/run/secrets/kubernetes.io/serviceaccount";
  const issuer = `config.auth.issuers[0].caFile=${mount}/ca.crt`;
  expect(template(issuer)).toContain("configMap: { name: kube-root-ca.crt }");
  const own = `${issuer},extraVolumeMounts[0].mountPath=${mount}`;
  for (const values of [own, EXTRAS]) expect(template(values)).not.toContain("kube-root-ca.crt");
  expect(template("serviceAccountName=backups")).toContain('serviceAccountName: "backups"');
});

test("leaves the ids to OpenShift on request", () => {
  const ids = ["runAsUser", "runAsGroup", "fsGroup"].map((id) => `podSecurityContext.${id}=null`);
  expect(template(ids.join(","))).not.toMatch(/runAsUser|runAsGroup|"fsGroup"/);
});

test.each([
  ["replicas=2", "Set replicas to 1 or 3"],
  ["replicas=0", "replicas"],
  ["replica=3", "replica"],
  ["persistence.size=10GB", "size"],
  ["config.api.grpc.port=1", "config.api.grpc.port is set by the chart"],
  ["config.node.id=a", "config.node.id would give all nodes one name"],
  ["ingress.rest.enabled=true", "ingress.rest.host is empty"],
  [
    "ingress.rest.enabled=true,ingress.rest.host=a.test,ingress.console.enabled=true,ingress.console.host=a.test",
    "Give it a host of its own",
  ],
])("refuses %s", (values, message) => {
  expect(template(values, 1)).toContain(message);
});

test("keeps long names apart, and refuses a name that no Service can have", () => {
  const nameOf = (end: string) =>
    /^  name: (a+-\w+)$/m.exec(sh(folder, `helm template ${"a".repeat(45)}-${end} ${CHART}`))![1]!;
  expect(nameOf("blue")).toHaveLength(45);
  expect(nameOf("blue")).not.toBe(nameOf("green"));
  for (const name of ["app.v2", "1234-review"]) {
    expect(sh(folder, `helm template ${name} ${CHART}`, {}, 1)).toContain("set fullnameOverride");
  }
});
