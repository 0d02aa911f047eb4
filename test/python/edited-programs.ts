/** Helpers for programs that have their old and their new version in one text. */
import { side } from "../support/edit-marks.ts";

export const FINE = { lost: [], notes: [] };
export const names = ({ lost }: { lost: readonly { name: string }[] }) =>
  lost.map(({ name }) => name);
/** Returns the old and the new code. `«old|new»` marks an edit. */
export const versions = (code: string) => [side(code, 0), side(code, 1)] as const;
export const migration = (body: string) => `\ndef convert(v): ${body}\nmigrations = [convert]`;
