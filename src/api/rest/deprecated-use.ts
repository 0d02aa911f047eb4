/** Finds the deprecated names in a REST request: its method, and enum values in its query. */
import type { DescEnumValue } from "@bufbuild/protobuf";
import { type Deprecation, deprecationOf } from "../../base/deprecations.ts";
import { enumName } from "../json/json-fields.ts";
import type { HttpRule } from "./schema.ts";

export function deprecationsIn({ method, queryFields }: HttpRule, url: URL): Deprecation[] {
  const values = queryFields.map(({ enum: choice, jsonName }) => {
    const value = choice?.values.find((each) => enumName(each) === url.searchParams.get(jsonName));
    return value && restDeprecationOf(value);
  });
  return [deprecationOf("method", method.name), ...values].filter((each) => each !== undefined);
}

/** Returns the deprecation of an enum value, with the short names that REST has for values. */
export function restDeprecationOf(value: DescEnumValue): Deprecation | undefined {
  const deprecation = deprecationOf("enum value", value.name);
  if (deprecation === undefined) return undefined;
  const replacement = value.parent.values.find(({ name }) => name === deprecation.replacement)!;
  return { ...deprecation, name: enumName(value), replacement: enumName(replacement) };
}
