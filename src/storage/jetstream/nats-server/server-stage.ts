/**
 * The stages through which the node's own nats-server becomes a member of its cluster.
 *
 * JetStream counts the vote of a server that has lost its data like any other. Such servers can elect a leader that lacks
 * acknowledged messages. So a server without data first waits outside: it runs without JetStream and without routes, and
 * only shows its stage to the other nodes.
 *
 * - `empty`: has no data, and waits outside.
 * - `founding`: has seen that no server has data, and waits outside until all have seen that. So an empty server that
 *   finds a member knows that the cluster exists already.
 * - `recovering`: has the only data that is left, and waits outside until all others are filling.
 * - `filling`: fetches the data of the recovered server. It has routes to members only, so only a member can win elections.
 * - `member`: takes part in everything.
 */
export type ServerStage = (typeof OUTSIDE_STAGES)[number] | "filling" | "member";

export const OUTSIDE_STAGES = ["empty", "founding", "recovering"] as const;

export function isOutside(stage: ServerStage): boolean {
  return stage !== "filling" && stage !== "member";
}

export function majorityOf(servers: number): number {
  return Math.floor(servers / 2) + 1;
}

/**
 * Returns the stage that follows for a server outside. Undefined if the stages of the other running servers allow none.
 * `size` is the number of all servers.
 */
export function nextStage(
  own: ServerStage,
  others: readonly ServerStage[],
  size: number,
): ServerStage | undefined {
  const count = (stage: ServerStage): number => others.filter((each) => each === stage).length;
  const areAll = (...stages: ServerStage[]): boolean =>
    others.length >= size - 1 && others.every((stage) => stages.includes(stage));
  if (own === "founding") return areAll("founding", "member") ? "member" : undefined;
  if (own === "recovering") {
    // If enough servers have come back with their data, nothing needs to be lost.
    return areAll("filling") || count("member") + 1 >= majorityOf(size) ? "member" : undefined;
  }
  if (areAll("empty", "founding")) return "founding";
  const isRecovered = count("recovering") === 1 && areAll("recovering", "empty", "filling");
  return isRecovered ? "filling" : undefined;
}
