import {
  checkSourceBytes,
  sourceBytes,
  rolloutWarnings,
  type AgentManifest,
  issuersOf,
  routeWarnings,
  SOURCE_LANGUAGES,
} from "../../actors/index.ts";
import type { DeployRequest, DeploySource, SourceLanguage } from "../../actors/index.ts";
import { CaxtonError, type Finding, shorten } from "../../base/errors.ts";
import { didYouMean } from "../../base/config/nearest.ts";
import type {
  AgentServiceService,
  DeployAgentRequest,
  DeployAgentResponse,
  ListAgentsRequest,
  SourceBundle,
  SuspendAgentRequest,
} from "../../gen/caxton/v1/agent.ts";
import { UpgradePreview } from "../../gen/caxton/v1/agent.ts";
import { logSource } from "./agent-log.ts";
import type { ApiContext } from "../request.ts";
import { urlOfAgent } from "../web/agent-hosts.ts";
import { encodeAgent, encodeStage } from "./encode.ts";
import { type Methods, streamOf } from "./method.ts";
import { readUse } from "./quota-use.ts";
import { agentFilter, checkAgentName, refuse } from "./validate.ts";

interface AgentName {
  namespace: string;
  name: string;
}

/** Maximum number of concurrent deployments. Each deployment has a module or sources in memory. */
const DEPLOYS_MAX = 8;
/** Size of the uploads of concurrent deployments from which no further one is accepted. */
const DEPLOYING_BYTES_MAX = 128 * 1024 ** 2;
const DEPLOY_RETRY_AFTER_MS = 1000;
const ORIGIN_LENGTH_MAX = 2000;
const SHOWN_PATH_LENGTH_MAX = 200;
/** Matches paths with a backslash, a zero byte, or a part that is empty, `.` or `..`. */
const NO_INNER_PATH = /(^|\/)\.{0,2}(\/|$)|[\\\0]/;

export function agentService(api: ApiContext): Methods<AgentServiceService> {
  const { kernel } = api;
  let deploysRunning = 0;
  let deployingBytes = 0;
  return {
    deployAgent: async (request: DeployAgentRequest) => {
      if (deploysRunning >= DEPLOYS_MAX || deployingBytes >= DEPLOYING_BYTES_MAX) {
        throw new CaxtonError("OVERLOADED", `${deploysRunning} deployments are running already.`, {
          retryAfterMs: DEPLOY_RETRY_AFTER_MS,
        });
      }
      const source = checkedSource(api, request);
      const bytes = sourceBytes(source);
      deploysRunning++;
      deployingBytes += bytes;
      try {
        return await deploy(api, request, source);
      } finally {
        deploysRunning--;
        deployingBytes -= bytes;
      }
    },
    listAgents: async (request: ListAgentsRequest) => {
      const { namespace } = agentFilter({ ...request, agent: "" });
      return { agents: (await kernel.agents.list(namespace)).map(encodeAgent) };
    },
    getAgent: async (request: AgentName) => {
      checkAgentName(request);
      const agent = await kernel.agents.get(request.namespace, request.name);
      const useOf = await readUse(api);
      return {
        agent: encodeAgent(agent),
        use: useOf(`${agent.namespace}/${agent.name}`, agent.manifest.quota),
        url: urlOf(api, agent.manifest),
      };
    },
    deleteAgent: async (request: AgentName) => {
      checkAgentName(request);
      await kernel.agents.delete(request.namespace, request.name);
      return {};
    },
    suspendAgent: async (request: SuspendAgentRequest) => {
      checkAgentName(request);
      const { namespace, name, reason } = request;
      return { agent: encodeAgent(await kernel.agents.suspend(namespace, name, reason)) };
    },
    resumeAgent: async (request: AgentName) => {
      checkAgentName(request);
      return { agent: encodeAgent(await kernel.agents.resume(request.namespace, request.name)) };
    },
    streamAgentLog: streamOf(logSource(api), api),
  };
}

function checkedSource(api: ApiContext, request: DeployAgentRequest): DeploySource {
  const findings: Finding[] =
    request.manifest === "" ? [{ at: "manifest", message: "is required" }] : [];
  if ((request.origin ?? "").length > ORIGIN_LENGTH_MAX) {
    findings.push({ at: "origin", message: `must have at most ${ORIGIN_LENGTH_MAX} characters` });
  }
  const source = deploySource(request, findings);
  refuse(findings);
  checkSourceBytes({ source, manifest: request.manifest }, api.config.current.limits);
  return source;
}

async function deploy(
  api: ApiContext,
  request: DeployAgentRequest,
  source: DeploySource,
): Promise<DeployAgentResponse> {
  const { manifest, resetMemory, dryRun: isDryRun, again, origin, assumedNamespace } = request;
  const deployment: DeployRequest = {
    manifest,
    source,
    resetMemory,
    isDryRun,
    again,
    origin,
    assumedNamespace,
  };
  const result = await api.kernel.agents.deploy(deployment);
  const { namespace, name, manifest: deployed } = result.agent;
  const stable =
    result.rollout &&
    api.kernel.agents
      .manifests()
      .find((each) => each.namespace === namespace && each.name === name);
  const warnings = [
    ...routeWarnings(deployed, result.features),
    ...issuerWarnings(api, deployed),
    ...rolloutWarnings(deployed, stable),
  ];
  return {
    agent: encodeAgent(result.agent),
    warnings: warnings.map((each) => ({ hint: "", ...each })),
    changed: result.changed,
    url: urlOf(api, deployed),
    rollout: result.rollout,
    differences: [...(result.differences ?? [])],
    stages: result.stages.map(encodeStage),
    upgrade: result.upgrade && UpgradePreview.fromPartial(result.upgrade as UpgradePreview),
    ...result.impact,
  };
}

function urlOf(api: ApiContext, { namespace, name, http }: AgentManifest): string {
  return http.length === 0 ? "" : urlOfAgent(api, `${namespace}/${name}`);
}

/** An unknown issuer is no error, because the operator may add it later. */
function issuerWarnings({ config }: ApiContext, { http }: AgentManifest): Finding[] {
  const known = new Set(config.current.auth.issuers.map(({ name }) => name));
  return http.flatMap((route, index) =>
    issuersOf(route)
      .filter((name) => !known.has(name))
      .map((name) => ({
        at: `spec.http.${index}.users`,
        message: `names the issuer "${name}", which is not in auth.issuers, so its users get the status 401`,
        hint: "Add the issuer to the settings of the nodes, or correct its name.",
      })),
  );
}

/** Returns the source of a deployment. Adds invalid fields to `findings`, and then the result must not be used. */
function deploySource(request: DeployAgentRequest, findings: Finding[]): DeploySource {
  const { source } = request;
  if (source?.$case === "bundle") {
    findings.push(...bundleFindings(source.value));
    const language = source.value.language as SourceLanguage;
    const files = new Map(Object.entries(source.value.files));
    const dataFiles = new Map(Object.entries(source.value.dataFiles?.files ?? {}));
    return { kind: "source", language, files, ownFiles: source.value.ownFiles?.paths, dataFiles };
  }
  const bytes = source?.value ?? new Uint8Array();
  if (bytes.length === 0) {
    const message = source === undefined ? "a module or a source bundle is required" : "is empty";
    findings.push({ at: "module", message });
  }
  return { kind: "module", bytes };
}

function bundleFindings(bundle: SourceBundle): Finding[] {
  const findings: Finding[] = [];
  const languages: readonly string[] = SOURCE_LANGUAGES;
  if (!languages.includes(bundle.language)) {
    const hint = didYouMean(bundle.language, languages) ?? `Known: ${languages.join(", ")}.`;
    findings.push({ at: "bundle.language", message: "unknown language", hint });
  }
  const paths = Object.keys(bundle.files);
  if (paths.length === 0) findings.push({ at: "bundle.files", message: "must not be empty" });
  for (const path of paths) {
    if (!NO_INNER_PATH.test(path)) continue;
    const shown = shorten(path, SHOWN_PATH_LENGTH_MAX);
    findings.push({ at: "bundle.files", message: `"${shown}" is not a path inside the bundle` });
  }
  return findings;
}
