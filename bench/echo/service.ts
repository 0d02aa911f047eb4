/** A gRPC service that returns the bytes it gets. */
import type { ServiceDefinition } from "@grpc/grpc-js";

const asIs = (bytes: Buffer): Buffer => bytes;

const CODEC = {
  requestSerialize: asIs,
  requestDeserialize: asIs,
  responseSerialize: asIs,
  responseDeserialize: asIs,
};

export const ECHO_SERVICE = {
  echo: { path: "/bench.Echo/Echo", requestStream: false, responseStream: false, ...CODEC },
  stream: { path: "/bench.Echo/Stream", requestStream: true, responseStream: true, ...CODEC },
} satisfies ServiceDefinition;
