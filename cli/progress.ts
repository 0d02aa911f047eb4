/** Shows the progress of long work on standard error. */
import { note } from "./output.ts";

const QUIET_MS = 2000;

/** Returns a function that prints its text, unless the work has just begun or the last text is new. */
export function progressNotes(): (text: string) => void {
  let lastMs = performance.now();
  return (text) => {
    if (performance.now() - lastMs < QUIET_MS) return;
    lastMs = performance.now();
    note(text);
  };
}
