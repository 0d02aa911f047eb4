const QUIET_MS = 2000;

/** Returns a function that passes its text to `note`, unless the work has just begun or the last text is new. */
export function rareNotes(note: (text: string) => void): (text: string) => void {
  let lastMs = performance.now();
  return (text) => {
    if (performance.now() - lastMs < QUIET_MS) return;
    lastMs = performance.now();
    note(`progress: ${text}`);
  };
}
