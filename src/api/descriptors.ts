/** The compiled protocol files, a google.protobuf.FileDescriptorSet. */
import { readFileSync } from "node:fs";
import { asset } from "../base/assets.ts";

export function readDescriptors(): Buffer {
  return readFileSync(asset("src/gen/descriptors.binpb"));
}
