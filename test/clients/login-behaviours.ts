/** The logins that every client library has, besides a fixed token. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { type Behaviours, subscribed } from "./scene.ts";

export const LOGINS: Behaviours = {
  async "logs in with a certificate, but not without TLS"({ connect, holder: { cert, key }, to }) {
    const client = await connect({ token: undefined, cert, key });
    const { content } = await client("ask", { to, text: "", performative: "describe", as: "json" });
    expect(content).toMatchObject({ sender: expect.stringContaining("cert:holder") });
    await expect(connect({ endpoints: ["127.0.0.1:1"], cert, key })).rejects.toThrow("needs TLS");
  },

  async "logs in with a changing token, and a subscription continues with the next one"(scene) {
    const { admin, name, to } = scene;
    const tokenFile = join(scene.folder, `${name}.token`);
    const renew = async (): Promise<void> => {
      const { secret } = await admin.tokens.createToken({ name });
      await expect.poll(() => isAccepted(secret)).toBe(true);
      writeFileSync(tokenFile, `${secret}\n`);
    };
    const isAccepted = async (token: string): Promise<boolean> => {
      const client = await scene.connect({ token });
      return client("ask", { to: `${to}-probe`, text: "" }).then(
        () => true,
        () => false,
      );
    };
    await renew();
    const first = readFileSync(tokenFile, "utf8");
    const client = await scene.connect({ token: undefined, tokenFile });
    const { running, texts } = await subscribed(client, to);
    await renew();
    await admin.tokens.revokeToken({ name, keepNewest: true });
    await expect.poll(() => isAccepted(first)).toBe(false);
    await client("send", { to, text: "later" });
    await expect.poll(texts).toEqual(["later"]);
    await admin.tokens.revokeToken({ name });
    await expect(running).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
  },
};
