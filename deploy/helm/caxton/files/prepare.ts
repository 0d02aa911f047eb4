/**
 * Runs in a job before each installation, upgrade and rollback of the chart. Refuses changes that the data would not survive,
 * and makes the credentials once. If it fails, the release stays as it was.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { json } from "node:stream/consumers";

interface SecretUse {
  readonly name: string;
  /** The value of the chart that names the Secret. Empty for the Secret that this job makes. */
  readonly value: string;
  readonly keys: readonly string[];
}

interface Installation {
  readonly storage: "embedded" | "own-nats" | "existing-nats";
  readonly replicas: number;
  readonly secrets: Readonly<Record<string, SecretUse>>;
}

interface Plan extends Installation {
  readonly name: string;
  readonly namespace: string;
  /** Host name of the Service for clients. */
  readonly host: string;
  readonly certificateNames: readonly string[];
  readonly persistence: { readonly size: string; readonly storageClass?: string };
  readonly upgradeWhileDegraded: boolean;
}

interface WithData {
  readonly data?: Readonly<Record<string, string>>;
}

interface Pod {
  readonly metadata: { readonly deletionTimestamp?: string };
  readonly status: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

interface Claim {
  readonly spec: {
    readonly storageClassName?: string;
    readonly resources: { readonly requests: { readonly storage: string } };
  };
}

interface StatefulSet {
  readonly spec: { readonly volumeClaimTemplates: readonly [Claim] };
}

interface ClusterStatus {
  readonly nodes?: readonly { readonly id: string }[];
  readonly incompleteCopies?: readonly string[];
  readonly storageUnavailable?: boolean;
}

const ANSWER_MS_MAX = 30_000;
const plan = JSON.parse(process.env["PLAN"]!) as Plan;

function refuse(message: string, fix: string): never {
  process.stderr.write(`error: ${message}\n  fix: ${fix}\n  code: INVALID_CONFIG\n`);
  process.exit(1);
}

/** Reads an object of the namespace, or creates one. Returns undefined if there is no such object. */
async function kubernetes<T = WithData>(path: string, created?: object): Promise<T | undefined> {
  const { KUBERNETES_SERVICE_HOST: host = "", KUBERNETES_SERVICE_PORT: port = "" } = process.env;
  const origin = `https://${host.includes(":") ? `[${host}]` : host}:${port}`;
  const token = readFileSync("/var/run/secrets/kubernetes.io/serviceaccount/token", "utf8");
  const group = path.startsWith("statefulsets/") ? "apis/apps" : "api";
  const response = await fetch(`${origin}/${group}/v1/namespaces/${plan.namespace}/${path}`, {
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
    ...(created && { method: "POST", body: JSON.stringify(created) }),
  });
  if (response.status === 404 && created === undefined) return undefined;
  if (!response.ok) throw new Error(`Kubernetes refused ${path}: ${await response.text()}`);
  return (await response.json()) as T;
}

async function checkSecret({ name, value, keys }: SecretUse): Promise<void> {
  const secret = await kubernetes(`secrets/${name}`);
  if (secret === undefined) {
    const message = `${value} names the Secret ${name}, which is not in the namespace ${plan.namespace}.`;
    refuse(message, "Create it first, or remove the value.");
  }
  const missing = keys.filter((key) => !secret.data?.[key]).join(", ");
  if (missing !== "")
    refuse(`The Secret ${name} lacks ${missing}.`, `Give it the keys ${keys.join(", ")}.`);
}

async function makeSecretOnce(name: string, installed: Installation | undefined): Promise<void> {
  if ((await kubernetes(`secrets/${name}`)) !== undefined) return;
  if (plan.secrets["cluster"]?.name === name && installed?.secrets["cluster"]?.name === name) {
    refuse(
      `The Secret ${name} was deleted. The nodes would refuse their data with a new one.`,
      "Restore it from a backup, or from the files below /secrets of a running pod.",
    );
  }
  execFileSync("caxton-credentials", ["/tmp/made", ...plan.certificateNames], { stdio: "inherit" });
  const read = (file: string): string => readFileSync(`/tmp/made/${file}`, "utf8").trim();
  const [cert, key] = [`${read("tls.crt")}\n`, `${read("tls.key")}\n`];
  await kubernetes("secrets", {
    metadata: { name, labels: { "app.kubernetes.io/name": "caxton" } },
    stringData: {
      "tls.crt": cert,
      "tls.key": key,
      "ca.crt": cert,
      "operator-token": read("operator-token"),
      "cluster-secret": read("cluster-secret"),
    },
  });
  process.stdout.write(`created the Secret ${name}\n`);
}

async function clusterStatus(): Promise<ClusterStatus> {
  const read = async (folder: string, key: string): Promise<string | undefined> => {
    const name = plan.secrets[folder]?.name;
    const secret = name === undefined ? undefined : await kubernetes(`secrets/${name}`);
    return secret && Buffer.from(secret.data?.[key] ?? "", "base64").toString();
  };
  const [ca, token] = [await read("tls", "tls.crt"), await read("auth", "operator-token")];
  const options = {
    host: plan.host,
    port: 8080,
    path: "/api/v1/cluster",
    headers: token === undefined ? {} : { authorization: `Bearer ${token.trim()}` },
    signal: AbortSignal.timeout(ANSWER_MS_MAX),
    // Trusts the nodes' own certificate, which need not have the name of the Service.
    ca,
    allowPartialTrustChain: true,
    checkServerIdentity: (): undefined => undefined,
  };
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    (ca === undefined ? http : https).get(options, resolve).on("error", reject);
  });
  if (response.statusCode !== 200) throw new Error(`status ${String(response.statusCode)}`);
  return ((await json(response)) as { cluster: ClusterStatus }).cluster;
}

/** A nats-server that was not removed still counts for majorities, so the smaller cluster would stop at its next restart. */
async function checkRemoved(replicasBefore: number): Promise<void> {
  const falls = `replicas falls from ${replicasBefore} to ${plan.replicas}`;
  const fix = `For each node from the last one: run 'caxton cluster drain NODE --wait', stop it with 'kubectl scale statefulset ${plan.name}', and run 'caxton cluster remove NODE'. Then upgrade again.`;
  const status = await clusterStatus().catch((error: unknown) =>
    refuse(`${falls}, but the cluster can't be asked for its nodes: ${String(error)}.`, fix),
  );
  const { nodes = [], incompleteCopies = [], storageUnavailable = false } = status;
  const staying = Array.from({ length: plan.replicas }, (_, ordinal) => `${plan.name}-${ordinal}`);
  const known = new Set([...nodes.map(({ id }) => id), ...incompleteCopies]);
  const left = [...known].filter((id) => !staying.includes(id));
  if (left.length > 0) refuse(`${falls}, but the cluster still has ${left.join(", ")}.`, fix);
  if (storageUnavailable) refuse(`${falls}, but the nats-servers have no majority.`, fix);
}

/** Kubernetes writes 1024Mi as 1Gi. */
function mebibytes(size: string): number {
  return parseInt(size, 10) * 1024 ** ["Mi", "Gi", "Ti", "Pi"].indexOf(size.slice(-2));
}

/** Kubernetes would refuse a changed claim only after the ConfigMap has got the new storage.sizeBytesMax. */
async function checkClaim(): Promise<void> {
  const set = await kubernetes<StatefulSet>(`statefulsets/${plan.name}`);
  if (set === undefined) return;
  const { storageClassName = "", resources } = set.spec.volumeClaimTemplates[0].spec;
  const { size, storageClass = "" } = plan.persistence;
  if (storageClassName !== storageClass) {
    refuse(
      `persistence.storageClass changes from "${storageClassName}" to "${storageClass}", but volumes keep their class.`,
      "Keep the value, or install a second release and move the data with 'caxton storage copy'.",
    );
  }
  if (mebibytes(resources.requests.storage) === mebibytes(size)) return;
  refuse(
    `persistence.size changes from ${resources.requests.storage} to ${size}, but a StatefulSet can't resize its volumes.`,
    `Keep the value. Or enlarge each claim data-${plan.name}-N, run 'kubectl delete statefulset ${plan.name} --cascade=orphan', and upgrade again.`,
  );
}

/** Kubernetes restarts the pods from the last one, and does not check whether those before it are ready. */
async function checkReady(replicas: number): Promise<void> {
  const names = Array.from({ length: replicas }, (_, ordinal) => `${plan.name}-${ordinal}`);
  const down: string[] = [];
  for (const name of names) {
    const pod = await kubernetes<Pod>(`pods/${name}`);
    const ready = pod?.status.conditions?.find(({ type }) => type === "Ready");
    if (ready?.status !== "True" || pod?.metadata.deletionTimestamp !== undefined) down.push(name);
  }
  // Without a majority, nothing is left to protect, and the upgrade may be the repair.
  if (2 * down.length >= replicas || down.every((name) => name === names.at(-1))) return;
  refuse(
    `An upgrade now would stop another pod while these are not ready: ${down.join(", ")}. The cluster could lose its majority.`,
    "Wait until all pods are ready. If this change is the repair, set upgradeWhileDegraded=true, or run 'helm rollback --no-hooks'.",
  );
}

async function prepare(): Promise<void> {
  const text = (await kubernetes(`configmaps/${plan.name}`))?.data?.["installed.json"];
  const installed = text === undefined ? undefined : (JSON.parse(text) as Installation);
  if (installed !== undefined && installed.storage !== plan.storage) {
    refuse(
      `These values change the storage from ${installed.storage} to ${plan.storage}, and the data would not follow.`,
      `Keep replicas (${installed.replicas}) and nats.servers, or install a second release and move the data with 'caxton storage copy'.`,
    );
  }
  if (installed && "cluster-tls" in installed.secrets !== "cluster-tls" in plan.secrets) {
    refuse(
      "cluster.tls.enabled can't change in an upgrade: nodes with and without TLS can't connect.",
      "Run 'helm uninstall', which keeps the data and the Secrets, and install again.",
    );
  }
  const uses = Object.values(plan.secrets);
  for (const use of uses) if (use.value !== "") await checkSecret(use);
  if (installed?.storage === "own-nats" && plan.replicas < installed.replicas) {
    await checkRemoved(installed.replicas);
  }
  await checkClaim();
  if (installed?.storage === "own-nats" && !plan.upgradeWhileDegraded) {
    await checkReady(Math.min(installed.replicas, plan.replicas));
  }
  const made = uses.find(({ value }) => value === "");
  if (made !== undefined) await makeSecretOnce(made.name, installed);
}

await prepare();
