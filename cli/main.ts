import { EXIT } from "../src/base/exit-codes.ts";
import { createProgram } from "./program.ts";
import { writeError } from "./terminal.ts";

process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  // A reader such as head(1) has read enough.
  if (error.code === "EPIPE") process.exit();
  writeError(`error: The output can't be written: ${error.message}\n`);
  process.exit(EXIT.failure);
});
await createProgram().parseAsync();
