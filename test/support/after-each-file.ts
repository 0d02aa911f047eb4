/** Undoes what a test file has replaced in its process. Most projects run many files in one process, because imports take long. */
// It starts its process in the working directory of its first import, and some files work in a folder that they delete.
import "esbuild";
import { afterAll, vi } from "vitest";

afterAll(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
  vi.unstubAllEnvs();
});
