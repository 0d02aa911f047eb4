/**
 * Converts values to text for people: for the log, and for the reasons of failures. Plain data is shown as JSON. All that
 * JSON has no notation for is shown as in Node.js.
 */

/** Frames of a stack trace that are shown of each error. */
const FRAMES_MAX = 10;

/** Returns the line that `console` and `ctx.log` write for these values. */
export function lineOf(values: readonly unknown[]): string {
  return inserted(values).map(show).join(" ");
}

/** Inserts values into a first text with formats such as `%s`, as `console` does in Node.js. */
function inserted(all: readonly unknown[]): readonly unknown[] {
  const [first, ...values] = all;
  if (typeof first !== "string" || values.length === 0 || !first.includes("%")) return all;
  const text = first.replaceAll(/%[sdifjoOc%]/g, (format) => {
    if (format === "%%") return "%";
    if (values.length === 0) return format;
    const value = values.shift();
    if (format === "%c") return "";
    if (format === "%i") return String(Math.trunc(Number(value)));
    return "%d%f".includes(format) ? String(Number(value)) : show(value);
  });
  return [text, ...values];
}

function show(value: unknown): string {
  if (typeof value === "string") return value;
  try {
    return notation(value, []);
  } catch {
    return "(an object that can't be shown)";
  }
}

/** Returns the notation of a value. `around` has the objects that contain the value. */
function notation(value: unknown, around: readonly object[]): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return `[Function ${value.name || "(anonymous)"}]`;
  if (typeof value !== "object" || value === null) return String(value);
  if (around.includes(value)) return "[Circular]";
  const inner = (part: unknown): string => notation(part, [...around, value]);
  if (value instanceof Error) return errorText(value, inner);
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON === "function") return inner(Reflect.apply(toJSON, value, []));
  if (Array.isArray(value)) return `[${Array.from(value, inner).join()}]`;
  const name = (Object.getPrototypeOf(value) as object | null)?.constructor.name ?? "Object";
  if (value instanceof Uint8Array) return `${name} [${value.join()}]`;
  if (value instanceof Map) {
    const entries = Array.from(value, ([key, item]) => `${inner(key)} => ${inner(item)}`);
    return `${name}(${value.size}) {${entries.join(", ")}}`;
  }
  if (value instanceof Set)
    return `${name}(${value.size}) {${Array.from(value, inner).join(", ")}}`;
  const entries = Object.entries(value).map(
    ([key, item]) => `${JSON.stringify(key)}:${inner(item)}`,
  );
  return `${name === "Object" ? "" : `${name} `}{${entries.join()}}`;
}

/** Returns the text of an error with its stack trace, and the errors that led to it. */
function errorText(error: Error, inner: (part: unknown) => string): string {
  const frames = (error.stack ?? "").trimEnd().split("\n").slice(0, FRAMES_MAX);
  // Frameworks catch this error and only print it, so the host never sees it as a failure.
  const head = String(error);
  const hint = head === "InternalError: out of memory" ? " (see limits.memoryPagesMax)" : "";
  const text = [head + hint, ...frames].join("\n").trimEnd();
  const causes = causesOf(error).map((cause) => `caused by ${inner(cause)}`);
  return [text, ...causes].join("\n");
}

/** Returns the errors that led to an error. Leaves out a cause that says the same, as errors of `fetch` have. */
function causesOf(error: Error): unknown[] {
  const { cause } = error;
  let errors = error instanceof AggregateError ? (error.errors as unknown[]) : [];
  // `using` throws such a pair if a disposal fails too.
  if ("error" in error && "suppressed" in error) errors = [error.error, error.suppressed];
  if (cause === undefined) return errors;
  return cause instanceof Error && cause.message === error.message ? errors : [...errors, cause];
}

/**
 * Returns what the host shows as the reason of a failure. The host shows the text and the stack trace of an exception. So
 * an exception that has more to say is replaced by its text.
 */
export function reasonOf(exception: unknown): unknown {
  if (typeof exception !== "object" || exception === null) return exception;
  try {
    if (exception instanceof Error) {
      const isTerminal = Reflect.get(exception, "isTerminal") === true;
      return isTerminal || causesOf(exception).length === 0 ? exception : show(exception);
    }
    return exception.toString === Object.prototype.toString ? show(exception) : exception;
  } catch {
    return exception;
  }
}
