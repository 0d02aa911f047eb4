/** Tests of `caxton agent init --template`, which are the same for TypeScript and Python. */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { cancel } from "../../sdk/browser/caxton.ts";
import { runCommand } from "./command-line.ts";
import { type PacedModel, startPacedModel } from "./paced-model.ts";
import { LAUNCHER, type ServerProcess, startServerProcess } from "./server.ts";

const TEMPLATES = ["chat", "room", "webhook", "workflow"];
const run = promisify(execFile);
const startedIn = process.cwd();
let root: string;
let server: ServerProcess;
/** The steps that `init` has printed, by template. */
const steps = new Map<string, string[]>();

const caxton = (...args: string[]) => runCommand(args, { CAXTON_ENDPOINT: server.endpoint });

/** Returns a function that gives the folder of a template. */
export function testTemplates(lang: "ts" | "python"): (template: string) => string {
  beforeAll(async () => {
    process.chdir((root = mkdtempSync(join(tmpdir(), "caxton-templates-"))));
    server = await startServerProcess({
      sets: ["egress.allowedAddresses=127.0.0.1"],
      env: { CAXTON_SECRET_GITHUB: "change-me", CAXTON_SECRET_MODEL: "a-key" },
    });
    for (const template of TEMPLATES) {
      const options = ["--template", template, "--lang", lang, "-o", "json"];
      const { stdout } = await caxton("agent", "init", `my-${template}`, ...options);
      steps.set(template, (JSON.parse(stdout) as { next: string[] }).next);
    }
  });
  afterAll(async () => {
    await server.dispose();
    process.chdir(startedIn);
    rmSync(root, { recursive: true });
  });

  test("the printed steps deliver a webhook", async () => {
    await deploy("webhook");
    expect(await follow("webhook")).toBe('noted\n[{"number":1,"title":"Try webhooks"}]');
  });
  test("the chat asks the model that its manifest explains", chatWithModel);
  test("the printed steps run a workflow, which undoes its calls when one fails", failingWorkflow);
  // The manifests name servers by now, which the tests of the templates must not call.
  test.each(TEMPLATES)("the template %s passes its own test", async (template) => {
    const { stdout } = await run(LAUNCHER, ["agent", "test", `my-${template}`]).catch(
      (error: unknown) => error as { stdout: string },
    );
    expect(stdout).toMatch(/ pass 1\n.* fail 0\n/);
  });
  return (template) => join(root, `my-${template}`);
}

/** With `origin`, first removes the # from the lines that the manifest offers for a server. */
async function deploy(template: string, origin?: string): Promise<void> {
  const file = `my-${template}/agent.yaml`;
  if (origin !== undefined) {
    const text = readFileSync(file, "utf8").replace(/^ {2}# (?=config:|egress:| )/gm, "  ");
    writeFileSync(file, text.replace(/https:\/\/[a-z.]+/g, origin));
  }
  const { stdout, stderr } = await caxton("agent", "deploy", `my-${template}`);
  expect(stdout, stderr).toContain(`default/my-${template} is deployed`);
}

/** Runs the steps after the deployment in a shell. Resolves with what they print. */
async function follow(template: string): Promise<string> {
  const all = steps.get(template)!;
  const later = all.slice(all.findIndex((step) => step.includes("agent deploy")) + 1);
  const script = later.join("\n").replaceAll(":8080", `:${server.restPort}`);
  const PATH = `${dirname(LAUNCHER)}:${process.env["PATH"]!}`;
  const env = { ...process.env, PATH, CAXTON_ENDPOINT: server.endpoint };
  return (await run("sh", ["-ec", script], { cwd: `my-${template}`, env })).stdout;
}

async function chatWithModel(): Promise<void> {
  const model = await startPacedModel();
  await deploy("chat", model.origin);
  const agent = `http://127.0.0.1:${server.restPort}/agents/default/my-chat`;
  expect(await (await fetch(`${agent}/`)).text()).toContain("<title>Chat</title>");
  const asked = fetch(`${agent}/chats/a/messages`, { method: "POST", body: "Grüß dich" });
  const cut = await model.next();
  expect(cut.authorization).toBe("Bearer a-key");
  expect(cut.messages.at(-1)).toEqual({ role: "user", content: "Grüß dich" });
  cut.say("Hel");
  const body = (await asked).body!.pipeThrough(new TextDecoderStream());
  const events: unknown[] = [];
  for await (const text of body) {
    for (const data of text.match(/(?<=^data: ).*/gm) ?? []) events.push(JSON.parse(data));
    if (events.length !== 1 || !text.includes("data: ")) continue;
    cut.breakOff();
    const again = await model.next();
    again.say("Hello");
    again.end();
  }
  await stopAnswer(`${agent}/chats/b`, model);
  model.close();
  expect(events).toEqual([{ text: "Hel" }, { restart: true }, { text: "Hello" }]);
  // A new version has the new page, and the old messages.
  writeFileSync("my-chat/page.html", "<title>Edited</title>");
  await deploy("chat");
  expect(await (await fetch(`${agent}/`)).text()).toBe("<title>Edited</title>");
  expect(await (await fetch(`${agent}/chats/a/messages`)).json()).toMatchObject({
    messages: [{ content: "Grüß dich" }, { content: "Hello" }],
  });
}

async function textUntilBreak(
  body: NonNullable<Response["body"]>,
  onPart?: (part: string) => Promise<void>,
): Promise<string> {
  let text = "";
  const read = async (): Promise<void> => {
    for await (const part of body.pipeThrough(new TextDecoderStream())) {
      text += part;
      await onPart?.(part);
    }
  };
  await expect(read()).rejects.toThrow("terminated");
  return text;
}

async function stopAnswer(chat: string, model: PacedModel): Promise<void> {
  const asked = fetch(`${chat}/messages`, { method: "POST", body: "Count." });
  const call = await model.next();
  call.say("One");
  const { headers, body } = await asked;
  const id = headers.get("caxton-stream")!;
  const text = await textUntilBreak(body!, async (part) => {
    if (part.includes("One")) expect(await cancel(`${chat}/messages`, id)).toBe("stopping");
  });
  await call.closed;
  expect(text).toMatch(/"One"[^]*event: cancelled/);
  const resumed = await fetch(`${chat}/answer`, { headers: { "last-event-id": id } });
  expect(await textUntilBreak(resumed.body!)).toBe(text);
  expect(await (await fetch(`${chat}/messages`)).json()).toMatchObject({
    messages: [{ content: "Count." }, { role: "assistant", content: "One" }],
    isAnswering: false,
  });
}

async function failingWorkflow(): Promise<void> {
  const calls: string[] = [];
  const shop = createServer((request, response) => {
    calls.push(request.url!);
    response.writeHead(request.url === "/ship" ? 409 : 204).end();
  });
  await new Promise<void>((resolve) => shop.listen(0, "127.0.0.1", resolve));
  await deploy("workflow", `http://127.0.0.1:${(shop.address() as AddressInfo).port}`);
  const printed = await follow("workflow");
  shop.close().closeAllConnections();
  expect(printed).toMatch(/"status": ?"cancelled"[^{]*$/);
  expect(calls).toEqual(["/reserve", "/charge", "/ship", "/refund", "/release"]);
}
