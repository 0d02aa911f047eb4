import { defineConfig } from "oxlint";

/**
 * The kernel takes time, chance and timers from its inputs: a replay must see what the first run saw.
 * The files below drive it, so they are where those inputs come from. Keep the list short.
 */
const DETERMINISTIC = ["src/{actors,backup,cluster,compile,control,history,legacy,node}/**"];
const DRIVERS = [
  "src/actors/pool/calls/local-partitions.ts",
  "src/actors/worker/shard.ts",
  "src/actors/pool/workers/hang-watchdog.ts",
  "src/actors/pool/health/clock-watch.ts",
  "src/actors/pool/health/memory-watch.ts",
  "src/compile/pipeline/sandbox.ts",
  "src/compile/pipeline/build-processes.ts",
  "src/actors/egress/**",
  "src/node/{server,service-manager}.ts",
];

const AMBIENT = "comes from the driver here, so that a replay sees the same";

/** What typescript-eslint calls strict, less what is in oxlint's own selection or refused by the compiler. */
const STRICT = [
  "prefer-rest-params",
  "prefer-spread",
  "typescript/ban-ts-comment",
  "typescript/no-array-constructor",
  "typescript/no-deprecated",
  "typescript/no-dynamic-delete",
  "typescript/no-empty-object-type",
  "typescript/no-explicit-any",
  "typescript/no-extraneous-class",
  "typescript/no-generated-empty-object-type",
  "typescript/no-invalid-void-type",
  "typescript/no-misused-promises",
  "typescript/no-non-null-asserted-nullish-coalescing",
  "typescript/no-require-imports",
  "typescript/no-unnecessary-boolean-literal-compare",
  "typescript/no-unnecessary-template-expression",
  "typescript/no-unnecessary-type-arguments",
  "typescript/no-unnecessary-type-assertion",
  "typescript/no-unnecessary-type-constraint",
  "typescript/no-unnecessary-type-conversion",
  "typescript/no-unsafe-argument",
  "typescript/no-unsafe-assignment",
  "typescript/no-unsafe-call",
  "typescript/no-unsafe-class-instance-assignment",
  "typescript/no-unsafe-function-type",
  "typescript/no-unsafe-member-access",
  "typescript/no-unsafe-return",
  "typescript/no-useless-constructor",
  "typescript/only-throw-error",
  "typescript/prefer-promise-reject-errors",
  "typescript/prefer-reduce-type-parameter",
  "typescript/prefer-return-this-type",
  "typescript/related-getter-setter-pairs",
  "typescript/restrict-plus-operands",
  "typescript/return-await",
  "typescript/unified-signatures",
  "typescript/use-unknown-in-catch-callback-variable",
] as const;

export default defineConfig({
  plugins: ["eslint", "typescript", "import", "oxc"],
  jsPlugins: ["./scripts/lint-rules.ts"],
  categories: { correctness: "error" },
  options: {
    typeAware: true,
    // So the compiler need not read everything again.
    typeCheck: true,
    reportUnusedDisableDirectives: "error",
    denyWarnings: true,
  },
  ignorePatterns: [
    "node_modules/",
    "coverage/",
    "**/dist/",
    "/lib/",
    // A table for a tool, without types.
    ".dependency-cruiser.cjs",
    ".cache/",
    ".caxton/",
    // AssemblyScript: TypeScript to look at, checked by its own compiler.
    "sdk/assemblyscript/",
    // They belong to a project of their own once they are somebody's.
    "sdk/agent/templates/",
    "sdk/agent/caxton-globals.d.ts",
    "examples/*/*/assembly/",
    "bench/agents/",
    "test/agents/fixtures/",
  ],
  rules: {
    ...Object.fromEntries(STRICT.map((name) => [name, "error" as const])),
    // Escape sequences of terminals.
    "no-control-regex": "off",
    // A generator that only throws needs a `yield` behind.
    "no-unreachable": "off",
    "typescript/require-array-sort-compare": "off",
    eqeqeq: "error",
    "no-var": "error",
    "prefer-const": "error",
    "no-console": "error",
    "import/no-default-export": "error",
    "max-lines": ["error", { max: 600, skipBlankLines: true, skipComments: true }],
    "max-lines-per-function": ["error", { max: 100, skipBlankLines: true, skipComments: true }],
    "typescript/consistent-type-imports": "error",
    // Node strips types and keeps the import: `import { type A }` would still run the module.
    "typescript/no-import-type-side-effects": "error",
    "typescript/switch-exhaustiveness-check": [
      "error",
      { considerDefaultExhaustiveForUnions: true },
    ],
    "no-unused-vars": ["error", { argsIgnorePattern: "^_", varsIgnorePattern: "^_" }],
    "typescript/restrict-template-expressions": [
      "error",
      { allowNumber: true, allowBoolean: true },
    ],
    "typescript/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
    // `while (true)` reads better than a made-up condition.
    "typescript/no-unnecessary-condition": [
      "error",
      { allowConstantLoopConditions: "only-allowed-literals" },
    ],
  },
  overrides: [
    {
      files: ["src/**", "cli/**", "console/**", "sdk/**"],
      rules: { "caxton/no-list-as-arguments": "error", "caxton/no-bare-cluster-version": "error" },
    },
    {
      files: DETERMINISTIC,
      excludeFiles: DRIVERS,
      rules: {
        "no-restricted-globals": [
          "error",
          ...["setTimeout", "setInterval", "setImmediate", "performance"].map((name) => ({
            name,
            message: `Time ${AMBIENT}.`,
          })),
        ],
        "no-restricted-properties": [
          "error",
          { object: "Date", property: "now", message: `Time ${AMBIENT}.` },
          { object: "Math", property: "random", message: `Chance ${AMBIENT}.` },
          { object: "process", property: "hrtime", message: `Time ${AMBIENT}.` },
        ],
      },
    },
    {
      // A private member without a use keeps types apart.
      files: ["**/*.d.ts"],
      rules: { "no-unused-private-class-members": "off" },
    },
    {
      // A table with some lines for each code.
      files: ["src/base/errors.ts"],
      rules: { "max-lines": "off" },
    },
    {
      // Wiring reads best as one list, and a dispatch as one line for each case.
      files: ["src/node/**"],
      rules: { "max-lines-per-function": "off", "typescript/no-confusing-void-expression": "off" },
    },
    {
      files: ["test/**", "bench/**"],
      rules: {
        "max-lines-per-function": "off",
        "typescript/no-unsafe-assignment": "off",
        "typescript/no-unsafe-member-access": "off",
      },
    },
    {
      // Programs that talk to a terminal.
      files: ["cli/**", "bench/**", "scripts/**", "examples/**", "test/**"],
      rules: { "no-console": "off" },
    },
    {
      // Tools that load these files look for a default export, and so does the node in a web application.
      files: ["*.config.{ts,js}", "scripts/{count-reporter,lint-rules}.ts", "examples/**/index.ts"],
      rules: { "import/no-default-export": "off" },
    },
    {
      // They have the exports of the modules of Node.js that they replace.
      files: ["sdk/agent/node/**"],
      rules: { "import/no-default-export": "off", "typescript/no-deprecated": "off" },
    },
  ],
});
