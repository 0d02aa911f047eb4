/** Recognises the error of a call whose connection was lost, also inside the errors that packages wrap it in. */
const CODE = "OUTCOME_UNKNOWN";
/** Number of errors that one search visits. Errors may contain each other. */
const ERRORS_MAX = 100;

interface Wrapper {
  readonly cause?: unknown;
  readonly error?: unknown;
  readonly lastError?: unknown;
  readonly errors?: unknown;
}

export function isInterrupted(error: unknown): boolean {
  return wrapsCode(error, CODE);
}

/** Whether the error, or one that has led to it, has this code. */
export function wrapsCode(error: unknown, code: string): boolean {
  const found = new Set([error]);
  for (const one of found) {
    if (typeof one !== "object" || one === null) continue;
    if (Reflect.getOwnPropertyDescriptor(one, "code")?.value === code) return true;
    if (found.size > ERRORS_MAX) continue;
    const { cause, error: inner, lastError, errors } = one as Wrapper;
    // After several attempts, only the last one says why the call has failed.
    const attempts: readonly unknown[] = Array.isArray(errors) ? errors : [];
    for (const next of lastError === undefined ? attempts : [lastError]) found.add(next);
    found.add(cause).add(inner);
  }
  return false;
}

/**
 * Lets an error without a `code` of its own show that of the interruption which it wraps, for programs that test `error.code`.
 * Called at the first interruption, so that other actors keep the language's own Error.
 */
export function showCodeInWrappers(): void {
  if ("code" in Error.prototype) return;
  Reflect.defineProperty(Error.prototype, "code", {
    configurable: true,
    get(this: Error): string | undefined {
      return isInterrupted(this) ? CODE : undefined;
    },
    set(this: Error, value: unknown): void {
      const field = { value, writable: true, enumerable: true, configurable: true };
      Reflect.defineProperty(this, "code", field);
    },
  });
}
