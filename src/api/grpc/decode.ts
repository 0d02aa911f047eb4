/**
 * Decodes requests, and reports malformed requests as INVALID_ARGUMENT. grpc-js itself would answer INTERNAL, without
 * an error detail and without a log line.
 */
import type { ServiceDefinition } from "@grpc/grpc-js";
import { asBuffer } from "../../base/bytes.ts";
import { CaxtonError } from "../../base/errors.ts";
import type { LiveConfig } from "../../base/config/live-config.ts";
import { MessageServiceService } from "../../gen/caxton/v1/message.ts";
import { checkFields, checkRequestBytes } from "../http/request-size.ts";
import { rememberLast } from "../service/method.ts";
import { refusal } from "../service/validate.ts";
import { encodeAskResponse } from "./ask-response.ts";
import { readBatch } from "./read-batch.ts";

const encodedBytes = new WeakMap<object, number>();

/** Returns the size that a request of a client's stream had before it was decoded. */
export function encodedBytesOf(request: object): number {
  return encodedBytes.get(request)!;
}

/**
 * Replaces the decoders of a service definition. The new decoders return an error instead of throwing it, and
 * `requestOf` throws it later.
 */
export function decodedByUs(definition: ServiceDefinition, config: LiveConfig): ServiceDefinition {
  const methods = Object.entries(definition).map(([name, method]) => {
    const methodName = method.path.split("/").at(-1)!;
    const isExchange = method === MessageServiceService.exchangeMessages;
    const requestDeserialize = (bytes: Buffer): unknown => {
      try {
        checkRequestBytes(methodName, "protobuf", bytes.length, config);
        checkFields(methodName, bytes, config);
        const request = (
          isExchange ? readBatch(bytes) : method.requestDeserialize(bytes)
        ) as object;
        if (method.requestStream) encodedBytes.set(request, bytes.length);
        return request;
      } catch (error) {
        if (error instanceof CaxtonError) return error;
        const message = `is malformed: ${(error as Error).message}`;
        return refusal({ at: "request", message });
      }
    };
    // The stream's handler encodes its responses itself.
    if (isExchange) return [name, { ...method, requestDeserialize, responseSerialize: asBuffer }];
    const encode = (
      method === MessageServiceService.ask ? encodeAskResponse : method.responseSerialize
    ) as (answer: unknown) => Buffer;
    // Encodes each event of a stream once, because most readers of a stream get the same events.
    const responseSerialize =
      method.responseStream && !method.requestStream ? rememberLast(encode) : encode;
    return [name, { ...method, requestDeserialize, responseSerialize }];
  });
  return Object.fromEntries(methods) as ServiceDefinition;
}

/** Returns the decoded request. Throws if the decoder returned an error. */
export function requestOf<Q>(decoded: Q | CaxtonError): Q {
  if (decoded instanceof CaxtonError) throw decoded;
  return decoded;
}
