/** The parts that serve.ts needs for an import. */
export { importChecked, readWhole } from "./hooks.ts";
export { Report } from "./report.ts";
export { importVariables } from "./variables-import.ts";
