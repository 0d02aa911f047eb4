/** Helpers for programs that have their old and their new version in one text. */
export const FINE = { lost: [], notes: [] };
export const names = ({ lost }: { lost: readonly { name: string }[] }) =>
  lost.map(({ name }) => name);
/** Returns the old and the new code. `«old|new»` marks an edit. */
export const versions = (code: string) =>
  ["$1", "$2"].map((side) => code.replaceAll(/«([^|»]*)\|([^»]*)»/g, side)) as [string, string];
export const migration = (body: string) => `\ndef convert(v): ${body}\nmigrations = [convert]`;
