/** Called before `process.exit`, which discards the output that a pipe has not taken yet. */
export async function outputWritten(): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) {
    if (stream.writableLength > 0) await new Promise((resolve) => stream.write("", resolve));
  }
  // A stream reports a failed write after the current step.
  await new Promise((resolve) => setImmediate(resolve));
}
