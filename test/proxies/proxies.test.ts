/** Clients of a cluster behind HAProxy and nginx, with the configurations in deploy/, while a node is killed. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { reservePort } from "../support/ports.ts";
import { makeCertificate } from "../support/certificates.ts";
import { TestCluster } from "../support/cluster.ts";
import { runCommand } from "../support/command-line.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { deployRoom, Guest, socketRoute } from "../web/room-agent.ts";

const ROOT = join(import.meta.dirname, "../..");
const NODES = ["a", "b", "c"];

interface Proxy {
  readonly name: string;
  readonly grpcPort: number;
  readonly restPort: number;
}

const folder = mkdtempSync(join(tmpdir(), "caxton-proxies-"));
const certificate = makeCertificate(folder, "proxy");
const running: { child: ChildProcess; ended: Promise<unknown> }[] = [];
let cluster: TestCluster;
let proxies: readonly Proxy[];

beforeAll(async () => {
  const path = execFileSync("sh", [join(ROOT, "scripts/proxies.sh")], { encoding: "utf8" }).trim();
  cluster = await TestCluster.start(NODES, ["api.tls.proxy=true"]);
  await cluster.node("a").wire.deploy(manifest("adder"), fixtureModule("adder"));
  proxies = [await startHaproxy(path), await startNginx(path)];
});

afterAll(async () => {
  for (const { child, ended } of running) {
    child.kill("SIGKILL");
    await ended;
  }
  await cluster.dispose();
  rmSync(folder, { recursive: true });
});

async function startHaproxy(path: string): Promise<Proxy> {
  const pem = join(folder, "haproxy.pem");
  writeFileSync(pem, certificate.cert + certificate.key);
  const ports = { grpcPort: await reservePort(), restPort: await reservePort() };
  const config = configure("haproxy/haproxy.cfg", ports, [
    ["/etc/haproxy/caxton.pem", pem],
    ["  user haproxy\n  group haproxy\n", ""],
  ]);
  start(path, "haproxy", "-c", ["-db", "-f", config]);
  return { name: "HAProxy", ...ports };
}

async function startNginx(path: string): Promise<Proxy> {
  const ports = { grpcPort: await reservePort(), restPort: await reservePort() };
  const config = configure("nginx/caxton.conf", ports, [
    ["/etc/nginx/caxton.pem", certificate.certFile],
    ["/etc/nginx/caxton.key", certificate.keyFile],
  ]);
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const main = join(folder, "nginx.conf");
  writeFileSync(
    main,
    `daemon off; master_process off; pid ${folder}/nginx.pid; events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path ${folder}/${name};`).join("\n")}
      include ${config};
    }`,
  );
  start(path, "nginx", "-t", ["-e", "stderr", "-p", folder, "-c", main]);
  return { name: "nginx", ...ports };
}

/** Writes a configuration of deploy/ with the addresses of this test. Returns its path. */
function configure(
  file: string,
  { grpcPort, restPort }: Omit<Proxy, "name">,
  more: readonly (readonly [string, string])[],
): string {
  const nodes = NODES.flatMap((id, i) => {
    const { server } = cluster.node(id);
    const host = `10.0.0.${i + 1}`;
    const rest = `127.0.0.1:${server.restPort}`;
    return [
      [`${host}:8080 check port 9090`, `${rest} check port ${server.httpPort}`],
      [`${host}:8080`, rest],
      [`${host}:50051`, server.endpoint],
    ] as const;
  });
  const listeners = ["bind :", "listen "].flatMap((word) => [
    [`${word}50051 `, `${word}${grpcPort} `] as const,
    [`${word}8080 `, `${word}${restPort} `] as const,
  ]);
  let config = readFileSync(join(ROOT, "deploy", file), "utf8");
  for (const [from, to] of [...nodes, ...listeners, ...more]) config = config.replaceAll(from, to);
  const path = join(folder, file.replace("/", "-"));
  writeFileSync(path, config);
  return path;
}

/** Checks the configuration with the option `check`, and starts the program. */
function start(path: string, program: string, check: string, args: readonly string[]): void {
  const env = { ...process.env, PATH: path };
  execFileSync(program, [check, ...args], { env, stdio: "pipe" });
  const child = spawn(program, args, { env, stdio: "ignore" });
  running.push({ child, ended: once(child, "exit") });
}

/** Adds 1 over REST. Repeats the request with the same key until it is answered. */
async function addOverRest(port: number, receiver: string, key: string): Promise<void> {
  await expect
    .poll(async () => {
      const headers = { "content-type": "application/json", "idempotency-key": key };
      const options = { method: "POST", port, path: "/api/v1/messages:ask", headers };
      const sending = request({ ...options, host: "127.0.0.1", ca: certificate.cert });
      sending.end(JSON.stringify({ receiver, content: "1", contentType: "text/plain" }));
      try {
        const [response] = (await once(sending, "response")) as [IncomingMessage];
        await text(response);
        return response.statusCode;
      } catch (error) {
        return error;
      }
    })
    .toBe(200);
}

test("WebSockets pass both proxies", async () => {
  const caxton = connect({ endpoint: cluster.node("a").server.endpoint });
  await deployRoom(caxton, "room", { http: [socketRoute("rooms")] });
  caxton.close();
  for (const { name, restPort } of proxies) {
    const url = `wss://127.0.0.1:${restPort}/agents/default/room/rooms/${name}`;
    const guest = await Guest.join(url, [], { ca: certificate.cert });
    guest.socket.send("say hello");
    await expect.poll(() => guest.got.at(-1)).toBe("say hello");
    guest.socket.close();
  }
});

test("the audit log has the client's address behind both proxies, whatever the client claims", async () => {
  const claim = { "x-forwarded-for": "203.0.113.7" };
  for (const { name, grpcPort, restPort } of proxies) {
    const calls = [
      [restPort, "DELETE", `/api/v1/agents/default/${name.toLowerCase()}`, {}],
      [
        grpcPort,
        "POST",
        "/caxton.v1.AgentService/DeleteAgent",
        { "content-type": "application/grpc", te: "trailers" },
      ],
    ] as const;
    for (const [port, method, path, headers] of calls) {
      const options = { ca: certificate.cert, localAddress: "127.0.0.9" };
      const session = connectHttp2(`https://127.0.0.1:${port}`, options);
      const stream = session.request({ ":method": method, ":path": path, ...claim, ...headers });
      if (method === "POST") stream.end(Buffer.from("\0\0\0\0\f\n\x07default\x12\x01x", "latin1"));
      await text(stream);
      session.close();
    }
  }
  const addresses = async () => {
    const { stdout } = await runCommand([
      "audit",
      "export",
      "--endpoint",
      cluster.node("a").server.endpoint,
    ]);
    const lines = stdout.split("\n").filter((line) => line.includes("DeleteAgent"));
    return lines.map((line) => /"address": ?"([^"]*)"/.exec(line)![1]);
  };
  await expect.poll(addresses).toEqual(Array(4).fill("127.0.0.9"));
});

test("clients of gRPC and REST continue behind both proxies when a node is killed", async () => {
  const rounds = 20;
  let isKilled = false;
  const clients = proxies.map(({ name, grpcPort, restPort }) => {
    const begun = Promise.withResolvers<undefined>();
    const result = (async () => {
      const caxton = connect({ endpoint: `https://127.0.0.1:${grpcPort}`, ca: certificate.cert });
      const actor = `default/adder/${name}`;
      const events = caxton.subscribe({ address: actor });
      await events.opened;
      const seen = new Set<string>();
      const reading = (async () => {
        for await (const { message } of events) {
          if (message!.receiver === actor) seen.add(message!.id);
          if (message!.id === "last") return;
        }
      })();
      let asked = 0;
      for (let after = 0; after < rounds; asked++) {
        if (asked === rounds) begun.resolve(undefined);
        if (isKilled) after++;
        await Promise.all([
          caxton.ask(actor, "1", { id: `grpc-${asked}` }),
          addOverRest(restPort, actor, `rest-${asked}`),
        ]);
      }
      const last = await caxton.ask(actor, "0", { id: "last" });
      await reading;
      caxton.close();
      return { total: Number(last.text.split(" ")[0]), asked: 2 * asked, seen: seen.size };
    })();
    return { begun: Promise.race([begun.promise, result]), result };
  });
  await Promise.all(clients.map(({ begun }) => begun));
  await cluster.kill("b");
  isKilled = true;
  for (const { result } of clients) {
    const { total, asked, seen } = await result;
    expect({ total, seen }).toEqual({ total: asked, seen: asked + 1 });
  }
});
