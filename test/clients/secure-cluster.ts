/** The cluster that all languages share: three nodes with TLS and tokens, and the agents that the behaviours call. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, vi } from "vitest";
import { type CaxtonClient, connect } from "../../sdk/client-ts/index.ts";
import { PATIENTLY, statusAt } from "../cluster-cases/clients.ts";
import { type Certificate, makeCertificate } from "../support/certificates.ts";
import { TestCluster } from "../support/cluster.ts";
import { TaskAgent } from "../support/task-agent.ts";
import { manifest } from "../support/wire.ts";

const IDS = ["a", "b", "c"];

/** Replies with the number of its messages, unless the performative asks for something else. */
const COUNTER = `
  let count = 0;
  export async function onMessage(message, ctx) {
    switch (message.performative) {
      case "peek":
        return String(count);
      case "echo":
        return message.content;
      case "describe": {
        const { sender, contentType, conversationId, replyWith, headers } = message;
        return { sender, contentType, conversationId, replyWith, headers };
      }
      case "sleep":
        return ctx.sleep(600_000);
      // Writes numbered parts until the actor at the address in the content has counted a message.
      case "stream": {
        let parts = 0;
        do {
          ctx.write("é" + parts++);
          await ctx.sleep(200);
        } while ((await ctx.ask(message.text, "", { performative: "peek", timeoutMs: 600_000 })).text === "0");
        ctx.write("é" + parts++);
        return String(parts);
      }
      default:
        count++;
        if (message.wantsReply) return String(count);
    }
  }`;

export interface SecureCluster {
  readonly nodes: TestCluster;
  /** Endpoints of the nodes a, b and c. */
  readonly endpoints: readonly string[];
  readonly certificate: Certificate;
  /** The certificate of the client "holder". */
  readonly holder: Certificate;
  /** A token with the name "shop". */
  readonly token: string;
  /** The tests' own client. It does not call node a, which gets killed. */
  readonly admin: CaxtonClient;
  readonly agent: TaskAgent;
}

export async function startSecureCluster(folder: string): Promise<SecureCluster> {
  const certificate = makeCertificate(folder, "cluster");
  const holder = makeCertificate(folder, "holder");
  const [operatorToken, tokenFile] = ["0perator".repeat(5), join(folder, "token")];
  writeFileSync(tokenFile, operatorToken, { mode: 0o600 });
  const nodes = await TestCluster.start(IDS, [
    `api.tls.cert=${certificate.certFile}`,
    `api.tls.key=${certificate.keyFile}`,
    `api.operatorTokenFile=${tokenFile}`,
    `api.tls.clientCa=${holder.certFile}`,
    "auth.admins=cert:holder",
    // A smaller log or memory would lower the default of limits.messageBytesMax.
    "storage.sizeBytesMax=4294967296",
    "limits.memoryBytesMax=6442450944",
  ]);
  const endpoints = IDS.map((id) => `https://${nodes.node(id).server.endpoint}`);
  const ca = certificate.cert;
  const { timeout: timeoutMs } = PATIENTLY;
  const admin = connect({ endpoint: endpoints.slice(1), ca, token: operatorToken, timeoutMs });
  const { secret: token } = await admin.tokens.createToken({ name: "shop" });
  const bundle = { language: "typescript", files: { "index.ts": COUNTER } };
  await admin.deploy({ manifest: manifest("counter"), source: { $case: "bundle", value: bundle } });
  const agent = new TaskAgent({ client: admin }, "typescript");
  await agent.deploy();
  await vi.waitFor(async () => {
    const { partitions } = await statusAt(admin);
    expect(partitions.filter(({ open, nextOwner }) => !open || nextOwner !== "")).toEqual([]);
    expect(new Set(partitions.map(({ owner }) => owner))).toEqual(new Set(IDS));
  }, PATIENTLY);
  for (const endpoint of endpoints) {
    const shop = connect({ endpoint, ca, token });
    await vi.waitFor(() => shop.ask("default/counter/ready", ""), PATIENTLY);
    shop.close();
  }
  return { nodes, endpoints, certificate, holder, token, admin, agent };
}
