/** The check of CI refuses early removals, and the table of deprecations agrees with what it names. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createFileRegistry, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";
import { brokenPromises, surfaceOf } from "../../scripts/compatibility.ts";
import { readDescriptors } from "../../src/api/descriptors.ts";
import { DEPRECATIONS } from "../../src/base/deprecations.ts";

type Edit = readonly [from: string, to: string];

/** Returns the names of this repository on a day, after replacing texts in its files. */
function version(day: string, ...edits: Edit[]) {
  return surfaceOf("the release", day, (path) =>
    edits.reduce(
      (text, [from, to]) => text.replaceAll(from, to),
      readFileSync(join(import.meta.dirname, "../..", path), "utf8"),
    ),
  );
}

const MINOR: Edit = ['"version": "', '"version": "0.99.0", "was": "'];
const MAJOR: Edit = ['"version": "', '"version": "99.0.0", "was": "'];
const NO_SETTING: Edit = ["`limits.crashIntentsMax`", "gone"];
const release = version("2026-12-26", MINOR);

test.for([
  ["`log.level`", "`log.verbosity`", "log.level"],
  ["`spec.reentrant`", "`spec.parallel`", "spec.reentrant"],
  ["## caxton actor reset", "## caxton actor wipe", "caxton actor reset"],
  ["  --to-directory", "  --target", "caxton storage copy --to-directory"],
  ["  -o, --output", "  --output", "caxton --output -o"],
  ['"backoff",', "", "caxton actor list --status backoff"],
  ['"ListActors"', '"FindActors"', "ListActors"],
  ['"/api/v1/actors"', '"/api/v1/instances"', "ListActors GET /api/v1/actors"],
  ['"name": "pageSize"', '"name": "size"', "ListActors ?pageSize"],
] as const)("refuses the removal of %s without a deprecation", ([from, to, name]) => {
  expect(brokenPromises([release], version("2030-01-01", MAJOR, [from, to]))).toContain(
    `'${name}' of the release is gone, but that release does not list it with an end date.`,
  );
});

test.for([
  ["2027-12-25", MAJOR, [/crashIntentsMax.* must work until 2027-12-26/]],
  ["2027-12-26", MINOR, [/crashIntentsMax.* only a new major version/]],
  ["2027-12-26", MAJOR, []],
] as const)(
  "removes a deprecated name only in a major version after its end: %#",
  ([day, edit, faults]) => {
    expect(brokenPromises([release], version(day, edit, NO_SETTING))).toEqual(
      faults.map((fault) => expect.stringMatching(fault) as unknown),
    );
  },
);

test.for([
  ["limits.crashIntentsMax", "2026-06-01", "2027-12-25", /but the release promised 2027-12-26/],
  ["log.level", "2027-03-01", "2028-02-29", /less than 12 months after 2027-03-01/],
  ["log.level", "2025-01-01", "2027-01-01", /begins before the release/],
  ["log.level", "2027-03-01", "next year", /not of the form/],
] as const)("refuses to deprecate %s from %s until %s", ([name, since, until, fault]) => {
  const today = { ...release, deprecations: [{ name, since, until }] };
  expect(brokenPromises([release], today)).toEqual([expect.stringMatching(fault)]);
});

test("the protocol files mark the same methods and values as the table", () => {
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readDescriptors()));
  const marked = [...registry]
    .filter(({ typeName }) => typeName.startsWith("caxton."))
    .flatMap((type) => [
      ...(type.kind === "service" ? type.methods : []),
      ...(type.kind === "enum" ? type.values : []),
    ])
    .filter(({ deprecated }) => deprecated);
  const listed = DEPRECATIONS.filter(({ kind }) => kind === "method" || kind === "enum value");
  expect(new Set(marked.map(({ name }) => name))).toEqual(new Set(listed.map(({ name }) => name)));
});

test("each deprecated name exists, and so does its replacement", () => {
  const names = DEPRECATIONS.filter(({ kind }) => kind !== "enum value").flatMap(
    ({ name, replacement }) => [name, replacement],
  );
  expect(names.filter((name) => !release.names.has(name))).toEqual([]);
});
