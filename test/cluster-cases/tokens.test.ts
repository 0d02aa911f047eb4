/** Tokens are created and revoked through one node, and used through the others. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect } from "../../sdk/client-ts/index.ts";
import { TestCluster } from "../support/cluster.ts";
import { fixtureModule, manifest } from "../support/wire.ts";
import { actorsOf, clientOf, spreadOver } from "./clients.ts";

const IDS = ["a", "b", "c"];

let cluster: TestCluster;
let adminToken: string;

beforeAll(async () => {
  cluster = await TestCluster.start(IDS);
  const { wire, server } = cluster.node("a");
  await wire.deploy(manifest("probe"), fixtureModule("probe"));
  const anonymous = connect({ endpoint: server.endpoint });
  adminToken = (await anonymous.tokens.createToken({ name: "admin" })).secret;
  anonymous.close();
});

afterAll(() => cluster.dispose());

const admin = () => clientOf(cluster.node("a"), { token: adminToken });

/** Resolves with the code of the error that a call with the token gets, or with "accepted". */
function answerTo(id: string, token: string | undefined): () => Promise<unknown> {
  const client = clientOf(cluster.node(id), { token });
  return () =>
    client.agents.listAgents({}).then(
      () => "accepted",
      (error: unknown) => (error as { code: string }).code,
    );
}

/** Creates a token through node a. Resolves when all nodes have read it. */
async function newToken(name: string): Promise<string> {
  const { secret } = await admin().tokens.createToken({ name });
  for (const id of IDS) await expect.poll(answerTo(id, secret)).toBe("accepted");
  return secret;
}

test("the first token closes all nodes", async () => {
  for (const id of IDS) await expect.poll(answerTo(id, undefined)).toBe("UNAUTHENTICATED");
});

test("an actor on any node sees the name of the token as the sender", async () => {
  const token = await newToken("shop");
  await spreadOver(admin(), IDS);
  for (const id of IDS) {
    const client = clientOf(cluster.node(id), { token });
    for (const actor of actorsOf("probe", "k")) {
      const [, sender] = (await client.ask(actor, "message")).text.split("|");
      expect(sender, `${actor} through ${id}`).toBe("shop");
      const url = `http://127.0.0.1:${cluster.node(id).server.restPort}/api/v1/messages:ask`;
      const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
      const body = JSON.stringify({ receiver: actor, content: "message" });
      const response = await fetch(url, { method: "POST", headers, body });
      expect(await response.text(), `${actor} through REST of ${id}`).toContain("|shop|");
    }
  }
});

test("a token that was revoked through one node is refused by the others, and its streams end", async () => {
  const token = await newToken("billing");
  const messages = clientOf(cluster.node("b"), { token }).subscribe({ address: "default/probe" });
  await messages.opened;
  const ended = messages[Symbol.asyncIterator]()
    .next()
    .catch((error: unknown) => error);

  await admin().tokens.revokeToken({ name: "billing" });
  for (const id of IDS) await expect.poll(answerTo(id, token)).toBe("UNAUTHENTICATED");
  expect(await ended).toMatchObject({ code: "UNAUTHENTICATED" });
  for (const id of IDS) expect(await answerTo(id, adminToken)()).toBe("accepted");
});
