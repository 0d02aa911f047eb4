/** Shows the progress of long work on standard error. */
import { rareNotes } from "../src/base/progress-notes.ts";
import { note } from "./output.ts";

export function progressNotes(): (text: string) => void {
  return rareNotes(note);
}
