/** The driver of the library for TypeScript. test/clients/driver.ts describes the commands. */
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { type CaxtonClient, CaxtonError, connect, type Task } from "@caxton/client";
import { TaskInterruption, TaskRejection } from "@caxton/client";
import type { Commands } from "../../driver.ts";

type Command = {
  [Op in keyof Commands]: Commands[Op][0] & { id: number; op: Op; on: number };
}[keyof Commands];

const clients = new Map<number, CaxtonClient>();
const subscriptions = new Map<number, { close(): void }>();
const servers = new Map<number, { stop: () => void; release: () => void }>();

function outgoing(command: Commands["send"][0]) {
  const { to, text, bytes, json, messageId = "", ...options } = command;
  const content = text ?? json ?? Buffer.from(bytes!, "base64");
  return [to, content, { ...options, id: messageId }] as const;
}

async function handle(task: Task, released: Promise<void>, emit: (event: object) => void) {
  const { idempotencyKey: key, attempt, sender, contentType, signal } = task;
  const text = contentType === "text/plain" ? task.text : "";
  emit({ key, attempt, sender, text });
  switch (text) {
    case "retry":
      if (task.lastProgress) return task.lastProgress.text;
      task.progress("half");
      throw new Error("not yet");
    case "crash":
      throw new Error("broken");
    case "reject":
      throw new TaskRejection("no funds");
    case "interrupt":
      throw new TaskInterruption("cut off");
    case "deep-crash": {
      const cause = new Error("broken");
      cause.cause = new AggregateError([
        new TaskRejection("no funds"),
        new Error("outer", { cause }),
      ]);
      throw cause.cause;
    }
    case "deep-reject":
      return Promise.any([Promise.reject(new TaskRejection("no funds"))]);
    case "deep-cut":
      throw new AggregateError([
        new TaskRejection("no funds", { cause: new TaskInterruption("cut off") }),
      ]);
    case "unencodable":
      return new WeakMap();
    case "huge":
      return new Uint8Array(2 ** 25 + 1);
    case "nothing":
      return undefined;
    case "flood":
      for (let n = 0; n < 400; n++) {
        task.progress(new Uint8Array(16_384));
        await delay(1);
      }
      emit({ isFlooded: true });
      return undefined;
    case "hang":
      task.progress("waiting");
      if (!signal.aborted) await once(signal, "abort");
      emit({ abortedBy: String(signal.reason) });
      throw signal.reason;
    case "quit":
    case "quit-reject":
      if (!signal.aborted) await once(signal, "abort");
      if (text === "quit") return undefined;
      throw new TaskRejection("gave up");
    case "hold":
      await released;
      signal.throwIfAborted();
      return { held: true };
    default:
      return task.bytes;
  }
}

async function serve(command: Command & { op: "serve" }, emit: (event: object) => void) {
  let release!: () => void;
  const released = new Promise<void>((resolve) => (release = resolve));
  const options = { ...command, onWarning: (warning: string) => emit({ warning }) };
  const client = clients.get(command.on)!;
  const server = client.serve(command.queue, (task) => handle(task, released, emit), options);
  servers.set(command.id, { stop: () => void server.stop(command), release });
  await server.ready;
  emit({ isReady: true });
  await server.closed;
  return {};
}

async function run(command: Command, emit: (event: object) => void): Promise<object> {
  const client = clients.get(command.on)!;
  switch (command.op) {
    case "connect": {
      const { endpoints: endpoint, tokenFile } = command;
      const token = tokenFile ? () => readFile(tokenFile, "utf8") : command.token;
      clients.set(command.id, connect({ ...command, endpoint, token }));
      return {};
    }
    case "close":
      client.close();
      return {};
    case "send": {
      const { id, duplicate } = await client.send(...outgoing(command));
      return { id, duplicate };
    }
    case "sendMany": {
      const { receivers, count, width } = command;
      let next = 0;
      const work = async (): Promise<void> => {
        for (let n = next++; n < count; n = next++)
          await client.send(receivers[n % receivers.length]!, String(n));
      };
      await Promise.all(Array.from({ length: width }, work));
      return { isOrdered: true };
    }
    case "ask": {
      const [to, content, options] = outgoing(command);
      const onPart = command.parts ? ({ text }: { text: string }) => emit({ text }) : undefined;
      const reply = await client.ask(to, content, { ...options, onPart });
      const read = {
        text: () => reply.text,
        bytes: () => Buffer.from(reply.bytes).toString("base64"),
        json: () => reply.json(),
      }[command.as ?? "text"];
      const { id, duplicate, message } = reply;
      return { id, duplicate, sender: message.sender, content: read() };
    }
    case "cancelMessage":
      return { outcome: await client.cancel(command.to, command.messageId) };
    case "subscribe": {
      const { address, resumeToken = "" } = command;
      const events = client.subscribe({ address, resumeToken });
      subscriptions.set(command.id, events);
      await events.opened;
      emit({ resumeToken: events.resumeToken });
      for await (const { message, resumeToken } of events) {
        emit({ id: message!.id, text: Buffer.from(message!.content).toString(), resumeToken });
      }
      return {};
    }
    case "cancel":
      subscriptions.get(command.target)!.close();
      return {};
    case "deploy": {
      const { manifest, module } = command;
      const source = { $case: "module" as const, value: Buffer.from(module ?? "", "base64") };
      const { agent } = await client.deploy({ manifest, ...(module && { source }) });
      return { name: agent!.name };
    }
    case "createToken":
      return { secret: (await client.tokens.createToken({ name: command.name })).secret };
    case "serve":
      return serve(command, emit);
    case "release":
    case "stop":
      servers.get(command.target)![command.op]();
      return {};
  }
}

function failure(error: unknown): object {
  if (!(error instanceof CaxtonError)) return { thrown: String(error) };
  const { code, status, message, hint, traceId, retryable, retryAfterMs, isAnswer, isSent } = error;
  const findings = error.findings.map(({ at }) => at);
  const advice = { hint, retryable, retryAfterMs };
  return {
    error: {
      code,
      status,
      message,
      findings,
      traceId,
      isAnswer,
      isSent,
      noEffect: error.noEffect,
      ...advice,
    },
  };
}

for await (const line of createInterface(process.stdin)) {
  const command = JSON.parse(line) as Command;
  const write = (fields: object): void =>
    console.log(JSON.stringify({ id: command.id, ...fields }));
  run(command, (event) => write({ event })).then(
    (result) => write({ result }),
    (error: unknown) => write(failure(error)),
  );
}
for (const client of clients.values()) client.close();
