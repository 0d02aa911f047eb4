/** Reads the REST methods from the protocol files, which describe their verbs and paths. */
import {
  createFileRegistry,
  type DescField,
  type DescMessage,
  type DescMethod,
  fromBinary,
  getOption,
} from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { readDescriptors } from "../descriptors.ts";

export type Verb = "GET" | "POST" | "DELETE";

/** Verb, path and parameters of a method. */
export interface HttpRule {
  /** Full name of the service, for example caxton.v1.ActorService. */
  readonly service: string;
  readonly method: DescMethod;
  readonly verb: Verb;
  /** Path with placeholders for fields of the request: {field}, {field=*\/*} and {field=**}. */
  readonly path: string;
  /** Name of the request field that the body contains. "*" if the body is the whole request, "" if there is no body. */
  readonly body: string;
  /** Request fields in the path, in order. */
  readonly pathFields: readonly DescField[];
  /** Request fields in the query. These are all other fields, or none if the body is the whole request. */
  readonly queryFields: readonly DescField[];
}

interface RuleOption {
  readonly pattern: { readonly case: string | undefined; readonly value: string };
  readonly body: string;
}

export function readHttpRules(): readonly HttpRule[] {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readDescriptors()));
  const http = registry.getExtension("google.api.http")!;
  const rules: HttpRule[] = [];
  for (const service of registry) {
    if (service.kind !== "service" || !service.typeName.startsWith("caxton.")) continue;
    for (const method of service.methods) {
      const { pattern, body } = getOption(method, http) as RuleOption;
      // Skips methods that are available over gRPC only.
      if (pattern.case === undefined) continue;
      rules.push({
        service: service.typeName,
        method,
        verb: pattern.case.toUpperCase() as Verb,
        path: pattern.value,
        body,
        ...fieldPlaces(method.input, pattern.value, body),
      });
    }
  }
  return rules;
}

function fieldPlaces(
  { fields }: DescMessage,
  path: string,
  body: string,
): Pick<HttpRule, "pathFields" | "queryFields"> {
  const inPath = [...path.matchAll(/\{(\w+)/g)].map(([, name]) => name!);
  const pathFields = inPath.map((name) => fields.find((field) => field.name === name)!);
  const isFree = ({ name }: DescField): boolean => name !== body && !inPath.includes(name);
  return { pathFields, queryFields: body === "*" ? [] : fields.filter(isFree) };
}
