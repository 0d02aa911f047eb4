/**
 * The command line of the server's process, and the programs that work on stored data without a running node, such as
 * `caxton backup restore`. Each file `*-main.ts` starts one of these programs.
 *
 * May use all other folders.
 */
export { containerDefaults, prepareContainer } from "./container-start.ts";
export { endWithFailure } from "./program.ts";
export { serverCommand, type ServerOptions } from "./server-command.ts";
