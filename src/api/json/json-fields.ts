/** How bytes fields and enum values of the protocol are written in JSON. */
import { type DescEnum, type DescField, ScalarType } from "@bufbuild/protobuf";

/** Suffix of the names of fields whose value is base64. */
export const BASE64 = "Base64";

export function isBytes(field: DescField): boolean {
  return field.fieldKind === "scalar" && field.scalar === ScalarType.BYTES;
}

/** Returns the name of an enum value in JSON, for example "idle" for ACTOR_STATUS_IDLE. */
export function enumName({ localName }: DescEnum["values"][number]): string {
  return localName.toLowerCase().replaceAll("_", "-");
}
