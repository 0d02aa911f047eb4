import { assert, startNode, test } from "caxton/test";

const AGENT = "/agents/default/webhook";
const SECRET = "only for this test";

async function signatureOf(body: string, secret: string): Promise<string> {
  const bytes = (text: string) => new TextEncoder().encode(text);
  const hmac = { name: "HMAC", hash: "SHA-256" } as const;
  const key = await crypto.subtle.importKey("raw", bytes(secret), hmac, false, ["sign"]);
  const signed = new Uint8Array(await crypto.subtle.sign("HMAC", key, bytes(body)));
  return `sha256=${[...signed].map((byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

test("follows signed events in any order, also after a crash", async (t) => {
  const node = await startNode({ secrets: { github: SECRET } });
  t.after(() => node.stop());
  await node.deploy(".", { name: "webhook" });

  async function deliver(number: number, state: string, day: number, secret = SECRET) {
    const issue = { number, title: `Title ${number}`, state, updated_at: `2030-01-0${day}` };
    const body = JSON.stringify({ action: state === "open" ? "opened" : "closed", issue });
    const headers = {
      "x-github-event": "issues",
      "x-github-delivery": `${number}-${day}`,
      "x-hub-signature-256": await signatureOf(body, secret),
    };
    return node.fetch(`${AGENT}/github/shop`, { method: "POST", headers, body });
  }

  assert.equal(await (await deliver(1, "open", 1)).text(), "noted\n");
  await deliver(2, "closed", 3);
  assert.equal((await deliver(3, "open", 1, "a wrong secret")).status, 401);

  await node.restart();
  assert.equal(await (await deliver(2, "open", 2)).text(), "outdated\n");
  const open: unknown = await (await node.fetch(`${AGENT}/issues/shop`)).json();
  assert.deepEqual(open, [{ number: 1, title: "Title 1" }]);
});
