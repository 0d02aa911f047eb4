/**
 * Measures what logins, roles and the audit log cost an ask. All servers run at once, and the asks alternate between them. The
 * basis is an earlier release with a token, which has neither roles nor an audit log.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { issuersSetting, startProvider } from "../../test/support/oidc.ts";
import { atOnce, type Call, inTurn } from "../harness/latency.ts";
import { percentile } from "../harness/percentile.ts";
import type { Report } from "../harness/report.ts";
import { ServerProcess } from "../harness/server-process.ts";
import { shuffled } from "../harness/shuffle.ts";
import type { ScenarioOptions } from "./options.ts";

const ROOT = join(import.meta.dirname, "../..");
const ECHO = join(ROOT, "bench/agents/echo-ts");
const CONTENT = Buffer.alloc(256, 7);
const ACTORS = 64;
const CONCURRENCY = 64;
const CALLS_PER_ROUND = 20;
const ROUND_SECONDS = 0.2;
const OTHER_GRANTS = 200;
const GROUPS = 20;

interface Way {
  readonly name: string;
  readonly ask: Call;
}

export async function access(
  options: ScenarioOptions & { readonly before: string },
): Promise<Pick<Report, "figures" | "ratios">> {
  const { directory, say, seconds, before } = options;
  await using stack = new AsyncDisposableStack();
  const provider = stack.adopt(await startProvider({}), (each) => each.stop());
  const start = async (name: string, sets: string[], launcher?: string): Promise<string> => {
    const all = ["workers.count=1", ...sets];
    const server = await ServerProcess.start(join(directory, name), all, 1, launcher);
    return stack.adopt(server, (each) => each.kill()).endpoint;
  };
  const client = (endpoint: string, token?: string): CaxtonClient =>
    stack.adopt(connect({ endpoint, token }), (each) => each.close());
  say(`installing ${before}`);
  const script = join(ROOT, "scripts/earlier-version.sh");
  const launcher = execFileSync("sh", [script, before], { encoding: "utf8" }).trim();
  const earlier = await start("before", [], launcher);
  await deployEcho(client(earlier));
  const { secret } = await client(earlier).tokens.createToken({ name: "app" });
  const ways = [wayOf("before", client(earlier, secret))];
  const groups = Array.from({ length: GROUPS }, (_, i) => `team-${i}`);
  const adminToken = await provider.mint({ sub: "admin" });
  for (const name of ["token", "oidc", "oidc_all_audited"]) {
    const audited = name.endsWith("audited") ? ["audit.include=reads,messages"] : [];
    const logins = [issuersSetting(provider.issuer), "auth.admins=user:admin"];
    const endpoint = await start(name, [...logins, ...audited]);
    const stored = await setUpTeams(client(endpoint, adminToken));
    const token = name === "token" ? stored : await provider.mint({ sub: "app", groups });
    ways.push(wayOf(name, client(endpoint, token)));
  }
  say("warming up");
  await manyAtOnce(ways, seconds);
  say("one at a time");
  const p50Ms = await oneAtATime(ways, seconds);
  say(`${CONCURRENCY} at a time`);
  const meanMs = await manyAtOnce(ways, seconds);
  const figures: Record<string, number> = {};
  const ratios: Record<string, number> = {};
  for (const [i, { name }] of ways.entries()) {
    figures[`${name}_p50_ms`] = p50Ms[i]!;
    figures[`${name}_ms_at_${CONCURRENCY}`] = meanMs[i]!;
    if (i === 0) continue;
    ratios[`${name}_p50_of_before`] = p50Ms[i]! / p50Ms[0]!;
    ratios[`${name}_at_${CONCURRENCY}_of_before`] = meanMs[i]! / meanMs[0]!;
  }
  return { figures, ratios };
}

async function deployEcho(client: CaxtonClient): Promise<void> {
  const files = { "index.ts": readFileSync(join(ECHO, "index.ts"), "utf8") };
  await client.deploy({
    manifest: readFileSync(join(ECHO, "agent.yaml"), "utf8"),
    source: { $case: "bundle", value: { language: "typescript", files } },
  });
}

/** Returns a token that may call the agent. */
async function setUpTeams(admin: CaxtonClient): Promise<string> {
  const manifest = "{apiVersion: caxton/v1, kind: Namespace, metadata: {name: default}}";
  await admin.namespaces.setNamespace({ manifest });
  await deployEcho(admin);
  for (let i = 0; i < OTHER_GRANTS; i++) {
    await admin.access.createGrant({
      subject: `group:team-${i}`,
      role: "caller",
      scope: `team-${i}`,
    });
  }
  const allowed = { role: "caller", scope: "default/echo" };
  await admin.access.createGrant({ subject: "group:team-0", ...allowed });
  return (await admin.tokens.createToken({ name: "app", ...allowed })).secret;
}

function wayOf(name: string, client: CaxtonClient): Way {
  let actor = 0;
  const ask = async (): Promise<void> => {
    const { message } = await client.ask(`default/echo/${actor++ % ACTORS}`, CONTENT);
    if (!CONTENT.equals(message.content)) throw new Error("the reply differs from what was sent");
  };
  return { name, ask };
}

/** Returns the median of each way's samples. The ways take turns in random order, `seconds` for each. */
async function alternately(
  ways: readonly Way[],
  seconds: number,
  round: (ask: Call) => Promise<number[]>,
): Promise<number[]> {
  const samples = ways.map((): number[] => []);
  for (const end = performance.now() + seconds * ways.length * 1000; performance.now() < end;) {
    for (const i of shuffled(ways.length)) samples[i]!.push(...(await round(ways[i]!.ask)));
  }
  return samples.map((each) => percentile(each, 0.5));
}

function oneAtATime(ways: readonly Way[], seconds: number): Promise<number[]> {
  return alternately(ways, seconds, (ask) => inTurn(CALLS_PER_ROUND, ask));
}

/** A sample is the mean time of an ask in one round. */
function manyAtOnce(ways: readonly Way[], seconds: number): Promise<number[]> {
  return alternately(ways, seconds, async (ask) => {
    const { perSecond } = await atOnce(ROUND_SECONDS, Array<Call>(CONCURRENCY).fill(ask));
    return [(CONCURRENCY * 1000) / perSecond];
  });
}
