/**
 * Adds server reflection, so that tools such as grpcurl need no proto files. The package for it is loaded with the first
 * request, because loading it takes long and most servers never get such a request.
 */
import { BinaryReader } from "@bufbuild/protobuf/wire";
import type * as Reflection from "@grpc/reflection";
import type {
  MethodDefinition,
  Server,
  ServerDuplexStream,
  ServiceDefinition,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { requirePackage } from "../../base/assets.ts";
import { readDescriptors } from "../descriptors.ts";

/** Number of the field with the files in google.protobuf.FileDescriptorSet. */
const FILE_FIELD = 1;
const METHOD = "ServerReflectionInfo";
const PATHS = [
  `/grpc.reflection.v1.ServerReflection/${METHOD}`,
  `/grpc.reflection.v1alpha.ServerReflection/${METHOD}`,
];

interface Loaded {
  readonly definition: MethodDefinition<unknown, unknown>;
  readonly handle: (call: ServerDuplexStream<unknown, unknown>) => void;
}

export function addReflection(server: Server): void {
  let services: ReadonlyMap<string, Loaded> | undefined;
  for (const path of PATHS) {
    const load = (): Loaded => (services ??= loadServices()).get(path)!;
    const definition: MethodDefinition<unknown, unknown> = {
      path,
      requestStream: true,
      responseStream: true,
      requestSerialize: (request) => load().definition.requestSerialize(request),
      requestDeserialize: (bytes) => load().definition.requestDeserialize(bytes),
      responseSerialize: (response) => load().definition.responseSerialize(response),
      responseDeserialize: (bytes) => load().definition.responseDeserialize(bytes),
    };
    const handle: Loaded["handle"] = (call) => {
      load().handle(call);
    };
    server.addService({ [METHOD]: definition }, { [METHOD]: handle });
  }
}

/** Returns the services of the package, by the path of their method. */
function loadServices(): Map<string, Loaded> {
  const { ReflectionService } = requirePackage("@grpc/reflection") as typeof Reflection;
  const fileDescriptorProtos = splitFiles(readDescriptors());
  type Definition = ConstructorParameters<typeof ReflectionService>[0];
  // Contains only the encoded files, because the reflection service reads nothing else.
  const files = { caxton: { fileDescriptorProtos } } as unknown as Definition;
  const services = new Map<string, Loaded>();
  const addService = (
    { [METHOD]: definition }: ServiceDefinition,
    { [METHOD]: handle }: UntypedServiceImplementation,
  ): void => {
    services.set(definition!.path, { definition: definition!, handle: handle as Loaded["handle"] });
  };
  new ReflectionService(files).addToServer({ addService });
  return services;
}

function splitFiles(descriptorSet: Uint8Array): Buffer[] {
  const reader = new BinaryReader(descriptorSet);
  const files: Buffer[] = [];
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag();
    if (field === FILE_FIELD) files.push(Buffer.from(reader.bytes()));
    else reader.skip(wireType, field);
  }
  return files;
}
