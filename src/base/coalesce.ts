/**
 * Returns a function that runs `work`. Calls that come during a run share the next run. So each caller gets the result
 * of a run that began after its call, and at most one run is in progress.
 */
export function coalesce(work: () => Promise<void>): () => Promise<void> {
  let running = Promise.resolve();
  let next: Promise<void> | undefined;
  const run = (): Promise<void> => {
    next = undefined;
    running = work();
    return running;
  };
  return () => (next ??= running.then(run, run));
}
