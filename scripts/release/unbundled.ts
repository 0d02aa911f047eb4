/** Packages that are not in the bundle, with the patterns of their files that a release needs. */
export const UNBUNDLED: Readonly<Record<string, readonly string[]>> = {
  assemblyscript: ["dist/{asc,assemblyscript}.js", "std/**", "tsconfig-base.json"],
  binaryen: ["index.js"],
  esbuild: ["lib/main.js"],
  pino: ["*.js", "lib/**"],
  "pino-pretty": ["index.js", "lib/**"],
  "@grpc/reflection": ["build/**/*.{js,proto}"],
  "@jspm/core": ["nodelibs/browser/**", "nodelibs/node/events.js"],
  "quickjs-wasi": ["dist/*.js", "quickjs.wasm"],
};
