/** Starts a real S3 server on loopback, with one bucket. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CreateBucketCommand, PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { reservePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";

const SCRIPT = join(import.meta.dirname, "../../scripts/seaweedfs.sh");
const PORTS = ["master", "volume", "filer", "s3"].flatMap((part) => [
  `${part}.port`,
  `${part}.port.grpc`,
]);
const LOGIN = { accessKeyId: "tests", secretAccessKey: "not-a-real-secret" };
export const BUCKET = "backups";

export interface SeaweedFs {
  readonly port: number;
  /** Returns the settings with the login, for the server's port or that of a proxy on loopback. */
  sets(port?: number): string[];
  stop(): Promise<void>;
}

export async function startSeaweedFs(): Promise<SeaweedFs> {
  const folder = mkdtempSync(join(tmpdir(), "caxton-s3-"));
  const credentials = [{ accessKey: LOGIN.accessKeyId, secretKey: LOGIN.secretAccessKey }];
  const identities = [{ name: "tests", credentials, actions: ["Admin"] }];
  writeFileSync(join(folder, "s3.json"), JSON.stringify({ identities }));
  writeFileSync(join(folder, "secret"), `${LOGIN.secretAccessKey}\n`);
  const ports = await reservePorts(PORTS.length);
  const port = ports[PORTS.indexOf("s3.port")]!;
  const args = [
    ...["server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"],
    ...["-master.volumeSizeLimitMB=64", "-volume.max=32", "-volume.minFreeSpace=0"],
    ...[
      "-master.raftHashicorp",
      "-master.electionTimeout=500ms",
      "-master.heartbeatInterval=100ms",
    ],
    ...["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"],
    ...[`-s3.localSocket=${folder}/s3.sock`, `-filer.localSocket=${folder}/filer.sock`],
    ...PORTS.map((name, i) => `-${name}=${ports[i]}`),
  ];
  const program = execFileSync(SCRIPT, { encoding: "utf8" }).trim();
  const child = spawn(program, args, { cwd: folder, stdio: ["ignore", "ignore", "pipe"] });
  const kill = (): boolean => child.kill("SIGKILL");
  process.once("exit", kill);
  let log = "";
  child.stderr.on("data", (text: Buffer) => (log += text.toString()));
  const endpoint = `http://127.0.0.1:${port}`;
  const options = { endpoint, region: "us-east-1", forcePathStyle: true, maxAttempts: 1 };
  const client = new S3Client({ ...options, credentials: LOGIN });
  await until(async () => {
    if (child.exitCode !== null) throw new Error(`SeaweedFS has ended:\n${log}`);
    await client.send(new CreateBucketCommand({ Bucket: BUCKET })).catch(() => undefined);
    const put = new PutObjectCommand({ Bucket: BUCKET, Key: "ready", Body: "x".repeat(4096) });
    return client.send(put).then(Boolean, () => false);
  });
  client.destroy();
  return {
    port,
    sets: (via = port) => [
      `backup.s3.endpoint=http://127.0.0.1:${via}`,
      `backup.s3.accessKeyId=${LOGIN.accessKeyId}`,
      `backup.s3.secretAccessKeyFile=${folder}/secret`,
    ],
    stop: async () => {
      process.off("exit", kill);
      if (kill()) await once(child, "close");
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
