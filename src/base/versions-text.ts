/** Names versions of an agent in a sentence, by the starts of their hashes. */
export function versionsText(versions: readonly string[]): string {
  const starts = versions.map((version) => version.slice(0, 12));
  return `${starts.length === 1 ? "version" : "versions"} ${starts.join(", ")}`;
}
