/** Secrets from a stand-in that speaks the protocol of Vault, and from a real server if `vault` or `bao` is installed. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { pino } from "pino";
import { afterAll, describe, expect, test } from "vitest";
import { Secrets } from "../../../../src/actors/egress/secrets/secrets.ts";
import { VaultSecrets } from "../../../../src/actors/egress/secrets/vault-secrets.ts";
import { loadConfig } from "../../../../src/base/config/config.ts";
import { reservePort } from "../../../support/ports.ts";

const DIRECT = { ca: undefined, proxy: "", noProxy: "", proxyLogin: undefined };
const ROOT = "root-token";
const folder = mkdtempSync(join(tmpdir(), "caxton-vault-"));
const closing: (() => unknown)[] = [];
afterAll(async () => {
  for (const close of closing) await close();
  rmSync(folder, { recursive: true });
});

/** The parts of answers that the tests need. */
interface Answer {
  readonly auth?: { readonly client_token: string };
  readonly data?: { readonly last_renewal?: unknown };
}

interface Server {
  readonly url: string;
  /** Resolves when the server does not answer any more. */
  stop(): Promise<unknown>;
}

/** Has one token besides that of the operator. */
async function startStandIn(): Promise<Server> {
  const stored = new Map<string, unknown>();
  const tokens = new Set([ROOT]);
  let renewals = 0;
  const answerTo = async (request: IncomingMessage): Promise<[status: number, body?: object]> => {
    const { method, url = "", headers } = request;
    const token = String(headers["x-vault-token"]);
    if (!tokens.has(token)) return [403, { errors: ["permission denied"] }];
    if (url.endsWith("/create")) {
      tokens.add("its-token");
      return [200, { auth: { client_token: "its-token" } }];
    }
    if (url.endsWith("/revoke-self")) return tokens.delete(token) ? [204] : [403];
    if (url.endsWith("/lookup"))
      return [200, { data: renewals > 1 ? { last_renewal: "now" } : {} }];
    if (url.endsWith("/renew-self")) {
      renewals++;
      return [200, { auth: { lease_duration: 2 } }];
    }
    if (!url.startsWith("/v1/secret/")) return [404, { errors: ["no handler for route"] }];
    if (method === "GET") return stored.has(url) ? [200, { data: stored.get(url) }] : [404];
    stored.set(url, await json(request));
    return [200];
  };
  const server = createServer((request, response) => {
    void answerTo(request).then(([status, body = {}]) => {
      response.writeHead(status).end(status === 204 ? "" : JSON.stringify(body));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const stop = (): Promise<unknown> => {
    server.closeAllConnections();
    return new Promise((resolve) => server.close(resolve));
  };
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, stop };
}

async function startReal(program: string): Promise<Server> {
  const address = `127.0.0.1:${await reservePort()}`;
  const args = ["server", "-dev", "-dev-no-store-token", `-dev-root-token-id=${ROOT}`];
  const child = spawn(program, [...args, `-dev-listen-address=${address}`], { stdio: "ignore" });
  const url = `http://${address}`;
  const isReady = (): Promise<boolean> =>
    fetch(`${url}/v1/secret/config`, { headers: { "x-vault-token": ROOT } }).then(
      ({ ok }) => ok,
      () => false,
    );
  await expect.poll(isReady).toBe(true);
  const ended = once(child, "close");
  const stop = (): Promise<unknown> => {
    child.kill();
    return ended;
  };
  return { url, stop };
}

const real = ["vault", "bao"].find((name) => spawnSync(name, ["version"]).status === 0);
if (real === undefined)
  console.warn("Not tested with a real server: there is no vault or bao here");
const servers = [
  ["a stand-in", startStandIn],
  ...(real === undefined ? [] : [[real, () => startReal(real)] as const]),
] as const;

describe.each(servers)("%s", (name, start) => {
  test("gives the newest secrets, and the token is renewed", async () => {
    const server = await start();
    closing.push(() => server.stop());
    const post = async (path: string, body: object): Promise<Answer> => {
      const headers = { "x-vault-token": ROOT };
      const options = { method: "POST", headers, body: JSON.stringify(body) };
      const text = await (await fetch(`${server.url}/v1/${path}`, options)).text();
      return JSON.parse(text || "{}") as Answer;
    };
    const set = (bank: string): Promise<object> =>
      post("secret/data/caxton/shop", { data: { bank, number: 1 } });
    await set("first");
    const created = await post("auth/token/create", { policies: ["root"], period: "2s" });
    const token = created.auth!.client_token;
    const tokenFile = join(folder, name);
    writeFileSync(tokenFile, `${token}\n`);
    const url = `${server.url}/v1/secret/data/caxton`;
    const warnings: string[] = [];
    const log = pino({ level: "warn" }, { write: (line) => warnings.push(line) });
    const vault = new VaultSecrets({ url, tokenFile, network: DIRECT, log });
    expect(await vault.find("shop", "bank")).toBe("first");
    const config = { ...loadConfig({}).egress, vaultUrl: url, vaultTokenFile: tokenFile };
    const secrets = await new Secrets(config).read("shop", ["bank"], new Map(), undefined);
    expect([...secrets]).toEqual([["bank", "first"]]);
    expect(await vault.find("shop", "number")).toBeUndefined();
    expect(await vault.find("home", "bank")).toBeUndefined();
    await set("second");
    await expect.poll(() => vault.find("shop", "bank")).toBe("second");
    const renewed = async (): Promise<unknown> =>
      (await post("auth/token/lookup", { token })).data?.last_renewal;
    await expect.poll(renewed).toBeDefined();

    // The path of the configuration is no path of secrets, as those of version 1 of the engine.
    await post("secret/config", { max_versions: 5 });
    for (const [path, reason] of [
      ["secret", "is not a path of the KV engine, version 2"],
      ["other/data", "status 404: no handler for route"],
    ]) {
      const wrong = new VaultSecrets({
        url: `${server.url}/v1/${path}`,
        tokenFile,
        network: DIRECT,
      });
      await expect(wrong.find("config", "bank")).rejects.toThrow(reason);
    }

    expect(warnings).toEqual([]);
    const revoked = { method: "POST", headers: { "x-vault-token": token } };
    await fetch(`${server.url}/v1/auth/token/revoke-self`, revoked);
    await expect.poll(() => warnings.join()).toContain("permission denied");
    expect(await vault.find("shop", "bank")).toBe("second");
    const unread = vault.find("new", "bank");
    await expect(unread).rejects.toMatchObject({ code: "SECRET_NOT_FOUND" });
    await expect(unread).rejects.toThrow("status 403: ");
    await server.stop();
    const other = vault.find("other", "bank");
    await expect(other).rejects.toMatchObject({ code: "HTTP_CALL_FAILED" });
    expect(await vault.find("shop", "bank")).toBe("second");
  });
});

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  closing.push(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const entries = (bank: string): string => JSON.stringify({ data: { data: { bank } } });
const vaultAt = (origin: string, proxy = ""): VaultSecrets =>
  new VaultSecrets({
    url: `${origin}/v1/secret/data/c`,
    tokenFile: undefined,
    network: { ...DIRECT, proxy },
  });

test("a silent server delays no call, and gets one request at a time", async () => {
  const answers: (() => void)[] = [];
  const vault = vaultAt(
    await serve((_, response) => {
      if (answers.push(() => response.end(entries("new"))) === 1) response.end(entries("old"));
    }),
  );
  await expect
    .poll(async () => [await vault.find("shop", "bank"), answers.length])
    .toEqual(["old", 2]);
  expect([await vault.find("shop", "bank"), answers.length]).toEqual(["old", 2]);
  answers[1]!();
  await expect.poll(() => vault.find("shop", "bank")).toBe("new");
});

test("a standby server redirects to the active one, but not forever", async () => {
  const active = await serve((_, response) => response.end(entries("active")));
  const standby = await serve(({ url }, response) => {
    response.writeHead(307, { location: url!.endsWith("/loop") ? url : active + url! }).end();
  });
  expect(await vaultAt(standby).find("shop", "bank")).toBe("active");
  await expect(vaultAt(standby).find("loop", "bank")).rejects.toThrow("status 307");
});

test("the server is called through the proxy, and directly if the proxy refuses", async () => {
  const origin = await serve((_, response) => response.end(entries("direct")));
  const proxy = await serve(({ url }, response) => {
    if (url!.endsWith("/shop")) response.end(entries("proxied"));
    else response.writeHead(403).end("private address");
  });
  expect(await vaultAt(origin, proxy).find("shop", "bank")).toBe("proxied");
  expect(await vaultAt(origin, proxy).find("home", "bank")).toBe("direct");
});
