/** Finds the file that answers messages in an agent in Python. The CLI and the server must find the same file. */
const HANDLER = /^(?:async +)?def +handle\b/m;
/** Matches an ASGI application, or a function of a room. */
const WEB_HANDLER =
  /^(?:app *(?::[^=\n]+)?=|from +\S+ +import +.*\bapp *$|(?:async +)?def +(?:app|on_open|on_socket_message|on_close)\b)/m;
const USUAL_NAMES = ["agent.py", "main.py"];

/**
 * Returns the path of the entry file; undefined if no file has a function `handle`, or several files have one. If none has,
 * an `app` or the functions of a room count too, unless `needsHandle`.
 */
export function pythonEntry(
  files: ReadonlyMap<string, string>,
  needsHandle = false,
): string | undefined {
  const own = [...files].filter(([path]) => /^[^/]+\.py$/.test(path));
  const having = (pattern: RegExp): string[] =>
    own.filter(([, text]) => pattern.test(text)).map(([path]) => path);
  const handlers = having(HANDLER);
  const entries = handlers.length > 0 || needsHandle ? handlers : having(WEB_HANDLER);
  return entries.length === 1 ? entries[0] : USUAL_NAMES.find((name) => entries.includes(name));
}

/** Matches an `app` that is called, defined or imported. Literals and compiled graphs of LangGraph are no ASGI applications. */
const APP =
  /^(?:app *(?::[^=\n]+)?= *(?!.*\.compile\()[A-Za-z_]|(?:async +)?def +app\b|from +\S+ +import +(?:\([^)]{0,2000}|.*)\bapp\b)/m;

export function mayHaveApp(text: string): boolean {
  return APP.test(text);
}
