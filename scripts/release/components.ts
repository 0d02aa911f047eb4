/** Writes the licences and the software bill of materials of a release folder. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { folderOfPackage, type LockedPackage } from "./npm-packages.ts";

/** A work of another project in a release. */
export interface Component {
  readonly name: string;
  readonly version: string;
  /** Package URL, by which scanners look up vulnerabilities. */
  readonly purl: string;
  /** SPDX expression, if the project states one. */
  readonly license?: string | undefined;
  /** Texts of its licence and notices. */
  readonly texts: readonly string[];
}

/** The licences of data that a package includes, by its name. */
const OTHER_LICENSES: Readonly<Record<string, readonly string[]>> = {
  "@cfworker/json-schema": ["src/UNICODE-LICENSE.txt"],
};

export function licensesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(licen[cs]e|copying|notice)/i.test(entry.name))
    .map(({ name }) => readFileSync(join(folder, name), "utf8"));
}

export function npmComponent(found: LockedPackage): Component {
  const { name, version, license } = found;
  const purl = `pkg:npm/${name.replace("@", "%40")}@${version}`;
  const folder = folderOfPackage(found);
  const more = (OTHER_LICENSES[name] ?? []).map((file) => readFileSync(join(folder, file), "utf8"));
  return { name, version, license, purl, texts: [...licensesIn(folder), ...more] };
}

/** Writes a file in licenses/ for each component, and lists all of them in the format CycloneDX. */
export function describeComponents(
  folder: string,
  version: string,
  all: readonly Component[],
): void {
  const components = [...new Map(all.map((one) => [one.purl, one])).values()];
  mkdirSync(join(folder, "licenses"));
  for (const { name, version: own, purl, license, texts } of components) {
    const heading = `${purl}\nLicence: ${license ?? "see below"}`;
    const file = `${name.replace("@", "").replaceAll("/", "-")}-${own}.txt`;
    writeFileSync(join(folder, "licenses", file), `${[heading, ...texts].join("\n\n")}\n`);
  }
  const licensesOf = (expression?: string): object[] =>
    expression === undefined ? [] : [{ expression }];
  const sbom = {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      // Has no package URL, because the name in npm's registry belongs to another project.
      component: {
        type: "application",
        name: "caxton",
        version,
        licenses: licensesOf("Apache-2.0"),
      },
    },
    components: components.map(({ name, version: own, purl, license }) => ({
      type: "library",
      "bom-ref": purl,
      name,
      version: own,
      purl,
      licenses: licensesOf(license),
    })),
  };
  writeFileSync(join(folder, "sbom.cdx.json"), `${JSON.stringify(sbom, undefined, 2)}\n`);
}
