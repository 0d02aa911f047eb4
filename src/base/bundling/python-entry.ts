/** Finds the file that answers messages in an agent in Python. The CLI and the server must find the same file. */
const HANDLER = /^(?:async +)?def +handle\b/m;
const USUAL_NAMES = ["agent.py", "main.py"];

/** Returns the path of the entry file; undefined if no file has a function `handle`, or several files have one. */
export function pythonEntry(files: ReadonlyMap<string, string>): string | undefined {
  const own = [...files].filter(([path]) => /^[^/]+\.py$/.test(path));
  const entries = own.filter(([, text]) => HANDLER.test(text)).map(([path]) => path);
  return entries.length === 1 ? entries[0] : USUAL_NAMES.find((name) => entries.includes(name));
}
