/** Folders below `parent`, from the ground up: each may import itself, the ones before it, and the files in `exceptions`. */
const layers = (parent, folders, exceptions = []) => [
  ...folders.slice(0, -1).map((folder, index) => ({
    name: `${parent}/${folder}-imports-nothing-above-it`,
    severity: "error",
    from: { path: `^${parent}/${folder}/`, pathNot: inner(parent, folder, folders) },
    to: {
      path: folders.slice(index + 1).map((above) => `^${parent}/${above}/`),
      pathNot: [
        ...folders.slice(0, index + 1).map((below) => `^${parent}/${below}/`),
        ...exceptions.map((file) => `^${parent}/${file}$`),
      ],
    },
  })),
  {
    name: `each-folder-of-${parent}-is-listed-as-a-layer`,
    severity: "error",
    from: { path: `^${parent}/[^/]+/`, pathNot: folders.map((each) => `^${parent}/${each}/`) },
    to: {},
  },
];

/** A folder may stand in the list before or after the one that it lies in. */
const inner = (parent, folder, folders) =>
  folders.filter((other) => other.startsWith(`${folder}/`)).map((other) => `^${parent}/${other}/`);

/** The folders of src, each with those that it may import besides base and gen. Its index.ts says the same in words. */
const USES = {
  gen: [],
  base: [],
  storage: [],
  actors: ["storage"],
  compile: ["actors"],
  legacy: ["actors", "storage"],
  history: ["compile", "actors", "storage"],
  backup: ["history", "actors", "storage"],
  control: ["backup", "history", "compile", "actors", "storage"],
  cluster: ["actors", "storage"],
  api: ["cluster", "control", "compile", "actors", "storage"],
};
USES.node = Object.keys(USES);
USES.commands = Object.keys(USES);

const ACTORS = [
  "message",
  "egress",
  "agent",
  "contract",
  "partition/state",
  "partition/frames",
  "partition/mail",
  "partition/turns",
  "partition",
  "partition/intake",
  "partition/checkpoint",
  "wasm/rewrite",
  "wasm/heap",
  "wasm/host",
  "wasm/component",
  "wasm/quickjs",
  "wasm/python",
  "wasm",
  "worker",
  "log",
  "pool",
  "feeds",
];

/** A pattern names folders that import each other. */
const CONTROL = [
  "tasks",
  "erasure",
  "quotas",
  "(agents|namespaces)",
  "actors",
  "history",
  "status",
];
const BACKUP = ["archive", "restore", "repartition", "file", "pause"];
const HISTORY = [
  "(rebuild|excerpts)",
  "scripts",
  "views",
  "traces",
  "reverts",
  "shadow-replay",
  "split",
  "inspector",
];

/** The files directly in src/api, such as request.ts, stand between these two lists. */
const API_BELOW = ["http", "auth", "audit", "metrics"];
const API_ABOVE = [
  "advice",
  "service",
  "json",
  "json-rpc",
  "mcp",
  "a2a",
  // The routes of agents and the REST API share a server, and import each other.
  "(rest|web)",
  "console",
  "grpc",
  "nats",
  "ops",
];

const JETSTREAM = ["client", "nats-server", "log", "records", "blobs", "membership"];

const topFolders = Object.entries(USES).flatMap(([folder, uses]) => [
  {
    name: `${folder}-imports-only-its-listed-folders`,
    severity: "error",
    from: { path: `^src/${folder}/` },
    to: { path: "^src/", pathNot: `^src/(${["base", "gen", folder, ...uses].join("|")})/` },
  },
  {
    name: `${folder}-is-imported-through-its-index`,
    severity: "error",
    from: { path: "^src/", pathNot: `^src/${folder}/` },
    to: {
      path: `^src/${folder}/`,
      pathNot: [
        // Each folder of actors has an index of its own, so that a thread loads only those that it needs.
        "^src/(actors/)?[^/]+/index\\.ts$",
        // Small independent files.
        "^src/(base|gen)/",
        // Worker threads need the frame codec without the engines behind the index.
        "^src/storage/(frame-codec|frame-entries|older-frames)\\.ts$",
      ],
    },
  },
]);

module.exports = {
  forbidden: [
    ...topFolders,
    {
      name: "no-folder-imports-its-own-index",
      severity: "error",
      comment: "That would bypass the layers of the folder.",
      from: { path: "^src/([^/]+)/" },
      to: { path: ["^src/$1/index\\.ts$", "^src/$1/[^/]+/index\\.ts$"] },
    },
    {
      name: "each-folder-of-src-has-a-rule",
      severity: "error",
      from: { path: "^src/[^/]+/", pathNot: `^src/(${Object.keys(USES).join("|")})/` },
      to: {},
    },
    // The pool answers queries for outputs, and imports their types.
    ...layers("src/actors", ACTORS, ["feeds/outputs/recent-outputs.ts"]),
    ...layers("src/api", [...API_BELOW, ...API_ABOVE]),
    ...layers("src/storage/jetstream", JETSTREAM),
    ...layers("src/control", CONTROL),
    ...layers("src/backup", BACKUP),
    ...layers("src/history", HISTORY),
    ...layers("src/compile", ["(languages|pipeline)"]),
    {
      name: "lower-folders-of-api-import-no-files-of-api-itself",
      severity: "error",
      from: { path: API_BELOW.map((folder) => `^src/api/${folder}/`) },
      to: { path: "^src/api/[^/]+$" },
    },
    {
      name: "files-of-api-itself-import-no-upper-folders",
      severity: "error",
      from: { path: "^src/api/[^/]+$", pathNot: "^src/api/index\\.ts$" },
      to: { path: API_ABOVE.map((folder) => `^src/api/${folder}/`) },
    },
    {
      name: "the-upgrade-check-imports-nothing-from-the-carrying",
      severity: "error",
      comment: "A bug in shared code would pass the check.",
      from: { path: "^src/actors/wasm/upgrade/check/" },
      to: { path: "^src/actors/wasm/upgrade/carry/" },
    },
    {
      name: "storage-engines-are-chosen-in-one-place",
      severity: "error",
      from: {
        path: "^src/",
        pathNot: "^src/storage/(embedded/|jetstream/|(index|open-storage|keep-copy)\\.ts$)",
      },
      to: { path: "^src/storage/(embedded|jetstream)/" },
    },
    {
      name: "src-stands-alone",
      severity: "error",
      from: { path: "^src/" },
      to: { path: "^(cli|sdk|bench|test|scripts|examples)/" },
    },
    {
      name: "cli-speaks-only-the-wire",
      severity: "error",
      from: { path: "^cli/", pathNot: "^cli/migrate/inspect-" },
      to: {
        path: "^(src|sdk|bench|test|scripts|examples)/",
        pathNot: "^src/(base|gen)/|^sdk/client-ts/index\\.ts$",
      },
    },
    {
      name: "the-console-speaks-only-the-wire",
      severity: "error",
      from: { path: "^console/" },
      to: {
        path: "^(src|cli|sdk|bench|test|scripts|examples)/",
        pathNot: "^src/base/exact-json\\.ts$",
        dependencyTypesNot: ["type-only"],
      },
    },
    {
      name: "migrate-shares-only-the-static-checks-of-modules",
      severity: "error",
      from: { path: "^cli/migrate/inspect-" },
      to: {
        path: "^(src|sdk|bench|test|scripts|examples)/",
        pathNot:
          "^src/base/|^src/compile/pipeline/static-stage|^src/actors/wasm/(host/abi-imports|rewrite/)",
      },
    },
    {
      name: "tests-of-authors-start-a-node-and-speak-the-wire",
      severity: "error",
      // A recording runs without a node.
      from: { path: "^sdk/agent/testing/", pathNot: "^sdk/agent/testing/recordings\\.ts$" },
      to: {
        path: "^(src|cli|bench|test|scripts|examples)/",
        pathNot: "^src/(base|gen)/|^src/node/server\\.ts$|^cli/agent-source\\.ts$",
      },
    },
    {
      name: "the-client-library-is-made-of-the-wire-alone",
      severity: "error",
      from: { path: "^sdk/client-ts/" },
      to: {
        path: "^(src|cli|sdk|bench|test|scripts|examples)/",
        pathNot: "^src/gen/|^sdk/(client-ts|content)/",
      },
    },
    {
      name: "examples-use-the-public-surface",
      severity: "error",
      from: { path: "^examples/" },
      to: { path: "^(src|bench|test)/", pathNot: "^src/gen/|^src/base/assets\\.ts$" },
    },
    {
      name: "no-cycles",
      severity: "error",
      comment: "Types may name each other; modules that run may not.",
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ["type-only"] } },
    },
    {
      name: "no-orphans",
      severity: "error",
      from: { orphan: true, path: "^src/", pathNot: "^src/gen/|\\.d\\.ts$" },
      to: {},
    },
    {
      name: "no-development-packages-in-the-product",
      severity: "error",
      from: { path: "^(src|cli|console|sdk)/" },
      to: { dependencyTypes: ["npm-dev"], pathNot: "@types/" },
    },
    { name: "resolvable", severity: "error", from: {}, to: { couldNotResolve: true } },
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    exclude: {
      path: "^(bench/agents|sdk/client-ts/dist|sdk/agent/templates|test/agents/fixtures|examples/[^/]+/[^/]+/|examples/(cart|chat|room|webhook|workflow)/)",
    },
    tsConfig: { fileName: "tsconfig.json" },
    tsPreCompilationDeps: true,
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["import", "require", "node", "default", "types"],
    },
    builtInModules: { add: ["node:sqlite", "node:test"] },
  },
};
