/** The packages in the interpreter of agents in Python. scripts/python/packages/requirements.txt has the same versions. */

/** Versions by the names of imports. They have compiled code, or need one version of it, so an installed copy is not used. */
export const BUILT_IN_PACKAGES: Readonly<Record<string, string>> = {
  pydantic: "2.14.4",
  pydantic_core: "2.50.5",
  jiter: "0.21.0",
  rpds: "2026.9.1",
  ormsgpack: "1.13.1",
  uuid_utils: "1.3.0",
  xxhash: "4.1.0",
};

/** Packages that pydantic imports. A copy in the agent's files comes first, so it must not be older if the agent uses pydantic. */
export const PYDANTIC_DEPENDENCIES: Readonly<Record<string, string>> = {
  annotated_types: "0.8.0",
  typing_extensions: "4.16.0",
  typing_inspection: "0.4.5",
};

/** The interpreter has a stand-in for `meteorjson`, which LangGraph imports. */
export function isBuiltInPackage(top: string): boolean {
  return Object.hasOwn(BUILT_IN_PACKAGES, top) || top === "meteorjson";
}
