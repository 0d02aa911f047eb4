/** Entry point of `caxton cluster recover`. */
import { recoverCommand } from "./recover-command.ts";
import { runOffline } from "./run-offline.ts";

await runOffline(recoverCommand());
