/** Calls any method of the API over gRPC or REST, from its description and a request in JSON. */
import {
  createFileRegistry,
  type DescMethod,
  fromBinary,
  fromJson,
  type JsonObject,
  toBinary,
} from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { type Client, Metadata, type ServiceError } from "@grpc/grpc-js";
import { readDescriptors } from "../../src/api/descriptors.ts";
import type { HttpRule } from "../../src/api/rest/schema.ts";
import { BatchMessagesResponse } from "../../src/gen/caxton/v1/message.ts";
import { WireError } from "../support/wire.ts";

export interface Outcome {
  /** OK, or the code of the error. */
  readonly code: string;
  /** The whole answer, or the text of the error. Empty for a stream, which counts as answered when it is open. */
  readonly text: string;
}

export const METHODS: readonly DescMethod[] = [
  ...createFileRegistry(fromBinary(FileDescriptorSetSchema, readDescriptors())),
].flatMap((type) =>
  type.kind === "service" && type.typeName.startsWith("caxton.") ? type.methods : [],
);

export function overGrpc(
  client: Client,
  method: DescMethod,
  request: JsonObject,
  token: string | undefined,
): Promise<Outcome> {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set("authorization", `Bearer ${token}`);
  const bytes = Buffer.from(toBinary(method.input, fromJson(method.input, request)));
  const same = (given: Buffer) => given;
  const path = `/${method.parent.typeName}/${method.name}`;
  return new Promise((resolve) => {
    const failed = (error: ServiceError) =>
      resolve({ code: new WireError(error).detail?.code ?? error.message, text: error.details });
    const answered = (answer: Buffer) => {
      const isBatch = method.input.fields[0]?.name === "calls";
      const [first] = isBatch ? BatchMessagesResponse.decode(answer).answers : [];
      const error = first?.result?.$case === "failure" ? first.result.value.error : undefined;
      if (isBatch && first === undefined) return;
      resolve({ code: error?.code ?? "OK", text: answer.toString("latin1") });
    };
    if (method.methodKind === "unary") {
      client.makeUnaryRequest(path, same, same, bytes, metadata, (error, answer) => {
        if (error === null) answered(answer!);
        else failed(error);
      });
      return;
    }
    const stream = client.makeServerStreamRequest(path, same, same, bytes, metadata);
    stream.on("error", failed).resume();
    if (method.methodKind === "bidi_streaming") {
      stream.on("data", answered);
      return;
    }
    // A backup says only after its start that it is unavailable.
    stream.on(method.name === "CreateBackup" ? "status" : "metadata", () => {
      resolve({ code: "OK", text: "" });
      stream.cancel();
    });
  });
}

export function overRest(
  base: string,
  { verb, path, body, queryFields }: HttpRule,
  request: JsonObject,
  token: string | undefined,
): Promise<Outcome> {
  const camel = (name: string) => name.replace(/_(.)/g, (_, next: string) => next.toUpperCase());
  const url = new URL(
    path.replace(/\{(\w+)[^}]*\}/g, (_, name: string) => request[camel(name)] as string),
    base,
  );
  for (const { jsonName } of queryFields) {
    if (jsonName in request) url.searchParams.set(jsonName, request[jsonName] as string);
  }
  return overHttp(
    url,
    verb,
    body === "" ? undefined : body === "*" ? request : request[body],
    token,
  );
}

export async function overHttp(
  url: URL,
  method: string,
  body: unknown,
  token: string | undefined,
): Promise<Outcome> {
  const headers = {
    "content-type": "application/json",
    ...(token !== undefined && { authorization: `Bearer ${token}` }),
  };
  const sent = body === undefined ? null : JSON.stringify(body);
  const response = await fetch(url, { method, headers, body: sent });
  if (response.headers.get("content-type")?.startsWith("text/event-stream") === true) {
    await response.body!.cancel();
    return { code: "OK", text: "" };
  }
  const text = await response.text();
  // MCP reports the failure of a tool as a result.
  const [, ofTool] = /"text":"([A-Z_]+): .*"isError":true/.exec(text) ?? [];
  const [, ofCall] = /"failure":.*"code":"(\w+)"/.exec(text) ?? [];
  if (response.ok)
    return { code: ofTool ?? ofCall ?? (text.includes('"error":{') ? text : "OK"), text };
  const byStatus = { 401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED" }[response.status];
  return { code: /"code":"(\w+)"/.exec(text)?.[1] ?? byStatus ?? text, text };
}
