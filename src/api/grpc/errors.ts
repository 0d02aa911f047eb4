/** Converts errors to a gRPC status, with the details in a trailer. */
import { Metadata, type ServiceError } from "@grpc/grpc-js";
import type { CaxtonError } from "../../base/errors.ts";
import { ErrorDetail } from "../../gen/caxton/v1/error.ts";
import { encodeFailure, shown } from "../service/encode-failure.ts";

export const ERROR_TRAILER = "caxton-error-bin";

export function toServiceError(error: CaxtonError, traceId: string): ServiceError {
  const { grpcStatus: code, error: detail } = encodeFailure(error, traceId);
  const metadata = new Metadata();
  metadata.set(ERROR_TRAILER, Buffer.from(ErrorDetail.encode(detail).finish()));
  metadata.set("caxton-code", error.code);
  metadata.set("caxton-trace-id", traceId);
  const details = shown(error.message);
  return Object.assign(new Error(details), { code, details, metadata });
}
