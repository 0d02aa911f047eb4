/** The module that agents import as "caxton". */
export { address } from "./address.ts";
export { AskError } from "./ask-error.ts";
export { isInterrupted } from "./interrupted.ts";
export { TerminalError } from "./terminal-error.ts";
