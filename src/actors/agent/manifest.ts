/**
 * Parses and checks agent manifests. The schema in this file defines all keys of a manifest, and docs/reference/manifest.md is
 * generated from this schema.
 */
import * as z from "zod";
import type { NodeLimits } from "../../base/config/config-schema.ts";
import { defaultMessageBytes, smallContentBytesMax } from "../../base/config/message-limits.ts";
import { namesLimit } from "../../base/config/named-limits.ts";
import { type Finding, hasCode, invalidManifest } from "../../base/errors.ts";
import { deepFreeze } from "../../base/config/schema.ts";
import { count, shortName } from "../../base/config/setting-types.ts";
import { DAY_MS, MIB } from "../../base/quantities/units.ts";
import { type EgressRule, egressRulesSchema } from "../egress/egress-rules.ts";
import { RESERVED_NAMESPACE } from "../message/served-by-node.ts";
import { compileFlags, type FlagRule } from "./flags.ts";
import { type HistorySettings, historySchema } from "./history-settings.ts";
import { type HttpRoute, httpRoutesSchema, routeFindings } from "./http-routes.ts";
import { callersSchema, parseManifest, topicsSchema } from "./namespace.ts";
import { type Quota, quotaSchema } from "./quota.ts";
import { type Schedule, scheduleFindings, schedulesSchema } from "./schedules.ts";
import { socketFindings } from "./socket-routes.ts";
import { type Tool, toolsSchema } from "./tools.ts";
import { type UpgradeSettings, upgradeSchema } from "./upgrade-settings.ts";

/** Longer than the default timeout of an ask, so that a compensation can wait for one. */
export const CANCEL_GRACE_DEFAULT_MS = 60_000;

/** A valid manifest with all defaults filled in. The object is frozen. */
export interface AgentManifest {
  readonly namespace: string;
  readonly name: string;
  readonly description: string;
  /** Messages to `ephemeral` agents are not logged, and their actors lose their state in a crash. */
  readonly durability: "durable" | "ephemeral";
  /** Whether an actor handles new messages while one of its handlers is open. */
  readonly reentrant: boolean;
  /** Time without a turn after which an actor that has nothing left to do is removed. */
  readonly expireAfterIdleMs?: number | undefined;
  /** Time that a cancelled handler has to end. Default: CANCEL_GRACE_DEFAULT_MS. */
  readonly cancelGraceMs?: number | undefined;
  readonly limits: AgentLimits;
  /** Maximum number of attempts at one message before it becomes a dead letter. */
  readonly attemptsMax: number;
  readonly backoff: { readonly initialMs: number; readonly maxMs: number; readonly factor: number };
  readonly supervision: Supervision;
  readonly upgrade: UpgradeSettings;
  readonly history?: HistorySettings | undefined;
  /** Texts by name, which the agent reads with `config_get`. */
  readonly config: Readonly<Record<string, string>>;
  /** Switches by name, which the agent reads with `flag_get`. */
  readonly flags: Readonly<Record<string, boolean>>;
  /** The flags in `spec.flags` that have variants. */
  readonly variantFlags?: readonly FlagRule[];
  /** Namespaces, agents or `*` whose messages the agent accepts. If undefined, the rules of the agent's namespace apply. */
  readonly callers?: readonly string[] | undefined;
  readonly requestsTo?: "app" | "handler" | undefined;
  /** Patterns of topics. The agent's actor `default` gets the messages of these topics. */
  readonly subscribe?: readonly string[] | undefined;
  /** Patterns of topics. Events that the agent emits on these topics are also sent to the subscribers of the topics. */
  readonly publish?: readonly string[] | undefined;
  /** HTTP servers that the agent may call. */
  readonly egress: readonly EgressRule[];
  readonly schedules: readonly Schedule[];
  /** Tools that programs outside the server can call over MCP. */
  readonly tools?: readonly Tool[] | undefined;
  readonly http: readonly HttpRoute[];
  /** Limits for all actors of the agent together, in the whole cluster. */
  readonly quota?: Quota | undefined;
}

export interface AgentLimits {
  /** Maximum size of an actor's linear memory, in pages of 64 KiB. */
  readonly memoryPagesMax: number;
  readonly tableElementsMax: number;
  readonly fuelPerMessage: number;
  readonly fuelPerDeployment: number;
  readonly callDepthMax: number;
  /** Maximum number of unhandled messages of one actor. */
  readonly mailboxMessagesMax: number;
  /** Maximum size of the unhandled messages of all the agent's actors in one partition. */
  readonly mailboxBytesMax: number;
  readonly messageBytesMax: number;
  readonly effectsBytesMax: number;
  /** Maximum size of the contents that one turn sends. If it is missing, they count as effects, and so fit into a frame. */
  readonly sentBytesMax?: number;
  /** Space beyond the default of `mailboxBytesMax`, for the large messages that are in flight when their senders are slowed down. */
  readonly mailboxReserveBytes?: number;
  /** Maximum size of one actor's key-value state, including the keys. */
  readonly stateBytesMax: number;
  readonly timersMax: number;
  readonly asksPendingMax: number;
}

export type SupervisionStrategy = "one_for_one" | "one_for_all" | "rest_for_one";

export interface Supervision {
  /** Maximum number of messages that may crash the server within `windowMs` before the agent is suspended. */
  readonly restartsMax: number;
  readonly windowMs: number;
  readonly groups: readonly SupervisionGroup[];
}

export interface SupervisionGroup {
  readonly name: string;
  readonly strategy: SupervisionStrategy;
  /** Keys of the actors in the group, in start order. All these actors are in one partition. */
  readonly members: readonly string[];
}

/** Default limit for the depth of nested calls in WebAssembly modules. */
const CALL_DEPTH_MAX = 1000;
/**
 * Default limit for the depth of nested calls in TypeScript agents. The interpreter makes several calls for each call
 * in the program, and some of them count.
 */
export const SCRIPT_CALL_DEPTH_MAX = 10_000;

/** Default limit for the fuel of one turn. It ends an endless loop after about a second. Earlier releases gave it to all agents. */
export const FUEL_PER_MESSAGE = 5_000_000_000;
/** The default for durable agents in TypeScript and Python. Parsing a dense web page of 1 MB takes about half of it. */
const INTERPRETED_FUEL = 100_000_000_000;
/**
 * Fuel that the TypeScript interpreter uses in a millisecond on a current processor. Compiled loops use up to four
 * times as much.
 */
const FUEL_PER_MS = 5_000_000;

const MAILBOX_BYTES = 64 * MIB;
const MAILBOX_RESERVE_BYTES = 448 * MIB;

const CONFIG_LENGTH_MAX = 64 * 1024;
/** Maximum length of an actor's key in characters. The check of the whole address also limits the bytes. */
const KEY_LENGTH_MAX = 256;

/** Returns the schema of a limit whose default and maximum are in the node's configuration. */
function nodeBound(name: "messageBytesMax" | "effectsBytesMax", description: string) {
  return z
    .int()
    .min(1)
    .optional()
    .meta({
      description,
      defaultText: `the node's limits.${name}`,
      valueText: `integer, 1 to the node's limits.${name}`,
    });
}

function topics(description: string) {
  return topicsSchema.optional().meta({ description, defaultText: "none" });
}

const limitsSchema = z
  .strictObject({
    memoryPagesMax: count(
      1,
      16_384,
      256,
      "Linear memory of one actor, in pages of 64 KiB. If it is not set, TypeScript and Python get [4,096 on most nodes](limits.md#default-memory).",
    ),
    tableElementsMax: count(1, 10_000_000, 10_000, "Elements of the module's tables."),
    fuelPerMessage: z
      .int()
      .min(1000)
      .optional()
      .meta({
        description:
          "Work that one turn may cost, counted in instructions. A handler starts a new turn after each wait. It does not depend on the machine or its load.",
        defaultText: `${FUEL_PER_MESSAGE}; ${INTERPRETED_FUEL} for durable agents in TypeScript and Python`,
        valueText:
          "integer, 1000 to the node's limits.fuelPerMessageMax or limits.interpretedFuelMax",
      }),
    fuelPerDeployment: count(
      1000,
      1_000_000_000_000,
      50_000_000_000,
      "Work that a program's top level or a module's initialisation may cost: it runs once for each deployment.",
    ),
    turnTimeoutMs: z
      .int()
      .min(1)
      .max(60_000)
      .optional()
      .meta({
        description: `\`fuelPerMessage\` as a time: a millisecond is ${FUEL_PER_MS} fuel. If both are set, the lower limit applies.`,
        defaultText: "none",
      }),
    callDepthMax: z
      .int()
      .min(10)
      .max(10_000)
      .optional()
      .meta({
        description: "Depth of nested calls.",
        defaultText: `${CALL_DEPTH_MAX}; ${SCRIPT_CALL_DEPTH_MAX} for TypeScript and Python`,
      }),
    mailboxMessagesMax: count(
      1,
      1_000_000,
      10_000,
      "Unhandled messages of one actor. When the mailbox is full, clients get `MAILBOX_FULL` and each sending actor waits up to a second after a send. Their messages are still accepted, unless the actor is suspended or quarantined, or sends to itself.",
    ),
    mailboxBytesMax: count(
      1,
      4096 * MIB,
      MAILBOX_BYTES,
      `Bytes of unhandled messages and open handlers of all actors of the agent in one partition. For messages from agents, only the unhandled ones count: durable senders wait at three quarters, and what still exceeds the limit becomes a dead letter. If it is not set, that happens only ${MAILBOX_RESERVE_BYTES / MIB} MiB later.`,
    ),
    messageBytesMax: nodeBound(
      "messageBytesMax",
      "Content of one message. If you set sentBytesMax, the default is at most half of that or 256 KiB, whichever is larger, and never more than sentBytesMax.",
    ),
    effectsBytesMax: nodeBound("effectsBytesMax", "Effects of one turn."),
    sentBytesMax: z.int().min(0).optional().meta({
      description:
        "Contents of all messages and HTTP requests of one turn. With 0, they count as effects instead.",
      defaultText: "the node's limits.sentBytesMax; 0 if effectsBytesMax is set",
      valueText: "integer, 0 to the node's limits.sentBytesMax",
    }),
    stateBytesMax: count(1, 256 * MIB, MIB, "Key-value state of one actor, keys and values."),
    timersMax: count(1, 100_000, 1000, "Timers set by one actor."),
    asksPendingMax: count(1, 100_000, 1000, "Asks of one actor that wait for a reply."),
  })
  .prefault({});

const backoffSchema = z
  .strictObject({
    initialMs: count(1, DAY_MS, 100, "Delay before the second attempt."),
    maxMs: count(1, DAY_MS, 10_000, "Longest delay. At least initialMs."),
    factor: z.number().min(1).max(10).default(2).meta({
      description: "Each delay is the previous one times this factor.",
    }),
  })
  .prefault({});

const groupSchema = z.strictObject({
  name: shortName("Name of the group, unique in the manifest."),
  strategy: z.enum(["one_for_one", "one_for_all", "rest_for_one"]).meta({
    description:
      "Members that are quarantined together with one that crashed the server: none, all, or those after it.",
  }),
  members: z.array(z.string().min(1).max(KEY_LENGTH_MAX)).min(1).max(1000).meta({
    description:
      "Keys of actors in start order, each of at most 256 characters. All must be in one partition.",
  }),
});

const supervisionSchema = z
  .strictObject({
    restartsMax: count(
      0,
      10_000,
      3,
      "Messages that may crash the server, and quarantine their actors, within the window before the agent is suspended. Counted per partition. Exceptions and exceeded limits never suspend an agent.",
    ),
    windowMs: count(1000, DAY_MS, 3_600_000, "The window in which such crashes are counted."),
    groups: z.array(groupSchema).max(100).default([]).meta({
      description: "Groups of actors that depend on each other.",
    }),
  })
  .prefault({});

export const manifestSchema = z.strictObject({
  apiVersion: z.literal("caxton/v1").meta({ description: "Version of this format." }),
  kind: z.literal("Agent").meta({ description: "Always `Agent`." }),
  metadata: z.strictObject({
    name: shortName("Name of the agent."),
    namespace: shortName("Namespace of the agent.")
      .refine((text) => text !== RESERVED_NAMESPACE, "is reserved for the node itself")
      .default("default"),
    description: z.string().max(1024).default("").meta({ description: "Free text." }),
  }),
  spec: z
    .strictObject({
      durability: z.enum(["durable", "ephemeral"]).default("durable").meta({
        description: "Ephemeral agents have no log and lose their state in a crash.",
      }),
      reentrant: z.boolean().default(false).meta({
        description: "Actors handle other messages while a handler is open.",
      }),
      expireAfterIdleMs: z
        .int()
        .min(1000)
        .max(3650 * DAY_MS)
        .optional()
        .meta({
          description:
            "Removes an actor, with its memory and state, after this time without a turn. Spares actors with mail, timers, open handlers or WebSockets. See docs/agents/lifetime.md.",
          defaultText: "never",
        }),
      cancelGraceMs: z
        .int()
        .min(100)
        .max(365 * DAY_MS)
        .optional()
        .meta({
          description:
            "Time that a cancelled handler has for its compensation. The node then ends it, and its message becomes a dead letter. See docs/agents/cancellation.md.",
          defaultText: String(CANCEL_GRACE_DEFAULT_MS),
        }),
      limits: limitsSchema,
      attemptsMax: count(
        1,
        100,
        3,
        "Attempts at one message before it becomes a dead letter. A failure that is certain to repeat ends the attempts at once: see docs/start/concepts.md.",
      ),
      backoff: backoffSchema,
      supervision: supervisionSchema,
      upgrade: upgradeSchema,
      history: historySchema,
      config: z
        .record(z.string().min(1), z.string())
        .default({})
        .meta({
          description: "Texts that the agent reads by name.",
          valueText: `texts by name, together at most ${CONFIG_LENGTH_MAX} characters`,
        }),
      flags: z
        .record(z.string().min(1), z.unknown())
        .default({})
        .meta({
          description:
            "Flags that the agent reads by name: `true`, `false`, or variants with percentages and optional named keys, such as `{split: {a: 90, b: 10}, keys: {alice: b}}`. `caxton flag set` takes precedence. See docs/agents/flags.md.",
          valueText: `flags by name, the names of booleans together at most ${CONFIG_LENGTH_MAX} characters`,
        }),
      callers: callersSchema.optional().meta({
        description:
          'All other agents that may send to this one: namespaces, agents as `namespace/name`, or `"*"`. Its own namespace counts only if it is listed. See docs/security/namespaces.md.',
        defaultText: "as its namespace says",
      }),
      requestsTo: z.enum(["app", "handler"]).optional().meta({
        description:
          "Who gets the requests of routes if the code has a web app and a handler of messages. See docs/agents/web.md.",
        defaultText: "as in the previous version; app for a new agent",
      }),
      subscribe: topics(
        "Topics whose messages the actor `default` gets. `*` matches one word, `>` at the end all that follow. Needs the JetStream engine.",
      ),
      publish: topics(
        "Events that the agent emits on these topics also go to the topics' subscribers. Patterns as in `subscribe`.",
      ),
      egress: egressRulesSchema,
      schedules: schedulesSchema,
      tools: toolsSchema,
      http: httpRoutesSchema,
      quota: quotaSchema.optional().meta({
        description:
          "Limits for all actors of the agent together, in the whole cluster. See docs/operate/quotas.md.",
        defaultText: "none",
      }),
    })
    .prefault({}),
});

type NodeBounds = Pick<
  NodeLimits,
  "messageBytesMax" | "effectsBytesMax" | "sentBytesMax" | "manifestBytesMax" | FuelBound
>;
export type FuelBound = "fuelPerMessageMax" | "interpretedFuelMax";

/** Returns the setting that limits an agent's `fuelPerMessage`. `isScript` is true for TypeScript and Python. */
export function fuelBoundOf(
  { durability }: Pick<AgentManifest, "durability">,
  isScript: boolean,
): FuelBound {
  return isScript && durability === "durable" ? "interpretedFuelMax" : "fuelPerMessageMax";
}

/** Checks a manifest whose language is not known yet. Its limits depend on the language. */
export function declaredAgent(text: string, node: NodeBounds): Omit<AgentManifest, "limits"> {
  const fuelPerMessageMax = Math.max(node.fuelPerMessageMax, node.interpretedFuelMax);
  return compileManifest(text, { ...node, fuelPerMessageMax });
}

/**
 * Parses a manifest and fills in the defaults. Throws INVALID_MANIFEST with all findings if the manifest is not valid.
 */
export function compileManifest(text: string, node: NodeBounds, isScript = false): AgentManifest {
  const bytes = Buffer.byteLength(text);
  if (bytes > node.manifestBytesMax) {
    const message = `has ${bytes} bytes; limits.manifestBytesMax is ${node.manifestBytesMax}`;
    throw invalidManifest({ at: "manifest", message });
  }
  const { metadata, spec } = parseManifest(text, manifestSchema);
  const { fuelPerMessage, turnTimeoutMs, sentBytesMax: sent, ...limits } = spec.limits;
  const { messageBytesMax, effectsBytesMax, mailboxBytesMax } = limits;
  const sentBytesMax = sent ?? (effectsBytesMax === undefined ? node.sentBytesMax : 0);
  const hasReserve = sentBytesMax > 0 && !namesLimit(text, "mailboxBytesMax");
  // The node's `messageBytesMax` is either fitted to its `sentBytesMax` already, or the operator's choice.
  const sendable = sent === undefined ? sentBytesMax : Math.min(sent, defaultMessageBytes(sent));
  const largestMessage =
    sentBytesMax > 0
      ? Math.min(node.messageBytesMax, sendable, mailboxBytesMax)
      : smallContentBytesMax(node);
  const fuelBound = fuelBoundOf(spec, isScript);
  const { findings: flagFindings, ...flags } = compileFlags(spec.flags);
  const manifest: AgentManifest = {
    ...metadata,
    ...spec,
    ...flags,
    limits: {
      ...limits,
      fuelPerMessage: fuelOf(fuelPerMessage, turnTimeoutMs, node, fuelBound),
      messageBytesMax: messageBytesMax ?? largestMessage,
      effectsBytesMax: effectsBytesMax ?? node.effectsBytesMax,
      callDepthMax: spec.limits.callDepthMax ?? (isScript ? SCRIPT_CALL_DEPTH_MAX : CALL_DEPTH_MAX),
      ...(sentBytesMax > 0 && { sentBytesMax }),
      ...(hasReserve && { mailboxReserveBytes: MAILBOX_RESERVE_BYTES }),
    },
  };
  const findings = [
    ...limitFindings(manifest, node, fuelBound),
    ...groupFindings(manifest),
    ...configFindings(manifest),
    ...flagFindings,
    ...scheduleFindings(manifest.schedules),
    ...routeFindings(manifest.http),
    ...socketFindings(manifest.http, manifest.durability === "ephemeral"),
  ];
  if (findings.length > 0) throw invalidManifest(findings);
  return deepFreeze(manifest);
}

/** Returns the manifest as a release without large contents has compiled it, or undefined if it asks for them. `text` must be valid. */
export function withoutLargeContents(
  text: string,
  node: NodeBounds,
  isScript: boolean,
): AgentManifest | undefined {
  const earlier = { ...node, sentBytesMax: 0, messageBytesMax: smallContentBytesMax(node) };
  try {
    return compileManifest(text, earlier, isScript);
  } catch (error) {
    if (hasCode(error, "INVALID_MANIFEST")) return undefined;
    throw error;
  }
}

/**
 * Returns the fuel limit for one message. A limit from the manifest can exceed the node's maximum, and `limitFindings`
 * then refuses it. The default never exceeds this maximum.
 */
function fuelOf(
  fuelPerMessage: number | undefined,
  turnTimeoutMs: number | undefined,
  node: NodeBounds,
  bound: FuelBound,
): number {
  const usual = bound === "interpretedFuelMax" ? INTERPRETED_FUEL : FUEL_PER_MESSAGE;
  if (turnTimeoutMs === undefined) return fuelPerMessage ?? Math.min(usual, node[bound]);
  return Math.min(fuelPerMessage ?? node[bound], turnTimeoutMs * FUEL_PER_MS);
}

function limitFindings(manifest: AgentManifest, node: NodeBounds, fuelBound: FuelBound): Finding[] {
  const findings: Finding[] = [];
  const { limits, backoff } = manifest;
  const bounds = [
    ["messageBytesMax", "messageBytesMax"],
    ["effectsBytesMax", "effectsBytesMax"],
    ["sentBytesMax", "sentBytesMax"],
    ["fuelPerMessage", fuelBound],
  ] as const;
  for (const [key, bound] of bounds) {
    if ((limits[key] ?? 0) > node[bound]) {
      const message = `must be at most the node's limits.${bound} (${node[bound]}), found ${limits[key]}`;
      findings.push({ at: `spec.limits.${key}`, message });
    }
  }
  if (limits.sentBytesMax === undefined && limits.messageBytesMax > node.effectsBytesMax) {
    const message = `must be at most ${node.effectsBytesMax} while sentBytesMax is 0, found ${limits.messageBytesMax}`;
    if (findings.length === 0) findings.push({ at: "spec.limits.messageBytesMax", message });
  }
  if (limits.mailboxBytesMax < limits.messageBytesMax) {
    const message = `must be at least messageBytesMax (${limits.messageBytesMax}), found ${limits.mailboxBytesMax}`;
    findings.push({ at: "spec.limits.mailboxBytesMax", message });
  }
  if (backoff.maxMs < backoff.initialMs) {
    const message = `must be at least initialMs (${backoff.initialMs}), found ${backoff.maxMs}`;
    findings.push({ at: "spec.backoff.maxMs", message });
  }
  return findings;
}

function groupFindings(manifest: AgentManifest): Finding[] {
  const findings: Finding[] = [];
  const names = new Set<string>();
  const members = new Set<string>();
  for (const [index, group] of manifest.supervision.groups.entries()) {
    const at = `spec.supervision.groups.${index}`;
    if (names.has(group.name)) {
      findings.push({ at: `${at}.name`, message: `two groups have the name "${group.name}"` });
    }
    names.add(group.name);
    for (const member of group.members) {
      if (members.has(member)) {
        findings.push({ at: `${at}.members`, message: `"${member}" is listed twice` });
      }
      members.add(member);
    }
  }
  return findings;
}

function configFindings({ config, flags }: AgentManifest): Finding[] {
  const findings: Finding[] = [];
  const check = (at: string, texts: readonly string[]): void => {
    const length = texts.reduce((sum, text) => sum + text.length, 0);
    if (length <= CONFIG_LENGTH_MAX) return;
    const message = `must have at most ${CONFIG_LENGTH_MAX} characters, found ${length}`;
    findings.push({ at, message });
  };
  check("spec.config", Object.entries(config).flat());
  check("spec.flags", Object.keys(flags));
  return findings;
}
