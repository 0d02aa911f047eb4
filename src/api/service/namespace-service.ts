import type { NamespaceInfo } from "../../actors/contract/index.ts";
import { namespaceText } from "../../actors/agent/index.ts";
import type { Namespace, NamespaceServiceService } from "../../gen/caxton/v1/namespace.ts";
import type { ApiContext } from "../request.ts";
import type { Methods } from "./method.ts";
import { readUse, type UseReader } from "./quota-use.ts";

export function namespaceService(api: ApiContext): Methods<NamespaceServiceService> {
  const { namespaces } = api.kernel;
  return {
    setNamespace: async ({ manifest, dryRun: isDryRun, mustBeNew }) => {
      const change = await namespaces.set({ manifest, isDryRun, mustBeNew });
      return { ...change, namespace: encode(change.namespace) };
    },
    getNamespace: async ({ name }) => ({
      namespace: encode(await namespaces.get(name), await readUse(api)),
    }),
    listNamespaces: async () => {
      const [all, useOf] = await Promise.all([namespaces.list(), readUse(api)]);
      return { namespaces: all.map((each) => encode(each, useOf)) };
    },
    deleteNamespace: async ({ name, force }) => {
      await namespaces.remove(name, force);
      return {};
    },
  };
}

function encode({ name, declared, agents }: NamespaceInfo, useOf?: UseReader): Namespace {
  return {
    name,
    agents,
    declared: declared !== undefined,
    description: declared?.description ?? "",
    callers: [...(declared?.callers ?? [])],
    subscribeTopics: [...(declared?.topics.subscribe ?? [])],
    publishTopics: [...(declared?.topics.publish ?? [])],
    sharedSecrets: [...(declared?.sharedSecrets ?? [])],
    manifest: declared === undefined ? "" : namespaceText(declared),
    changedAtMs: declared?.changedAtMs ?? 0,
    use: useOf?.(name, declared?.quota) ?? [],
  };
}
