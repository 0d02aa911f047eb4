/**
 * Ends the process at a chosen point in the code, for crash tests. With CAXTON_FAULT_POINT=<name>:<n>, the process
 * kills itself with SIGKILL when it reaches the fault point <name> for the nth time.
 */

/** Returns the option `faultPoint` for the storage and the kernel. Returns no option if the variable is not set. */
export function faultPoint(env: Readonly<Record<string, string | undefined>>): {
  readonly faultPoint?: (name: string) => void;
} {
  const wanted = env["CAXTON_FAULT_POINT"];
  if (wanted === undefined) return {};
  const [point, nth = "1"] = wanted.split(":");
  let left = Number(nth);
  return {
    faultPoint: (name) => {
      if (name === point && --left === 0) process.kill(process.pid, "SIGKILL");
    },
  };
}
