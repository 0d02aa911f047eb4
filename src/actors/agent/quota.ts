/** The key `spec.quota` of an agent or a namespace: how much all its actors may use together. See docs/operate/quotas.md. */
import * as z from "zod";

function bound(min: number, description: string) {
  return z
    .int()
    .min(min)
    .optional()
    .meta({ description, defaultText: "no limit", valueText: `integer, at least ${min}` });
}

// All keys are optional: a default would change the version hash of every manifest that an earlier release has deployed.
export const quotaSchema = z.strictObject({
  fuelPerSecond: bound(
    1_000_000,
    "Fuel that all turns may use in a second. One busy core is about 5000000000. Work over the quota waits.",
  ),
  memoryBytesMax: bound(
    65_536,
    "Memory of all live actors. Idle actors are unloaded first, then work waits.",
  ),
  actorsMax: bound(1, "Number of actors. A message that would create one more is refused."),
  storedBytesMax: bound(
    1,
    "Snapshots, key-value state, mailboxes and dead letters. Over the quota, clients' sends and large asks are refused, and turns that store more may fail.",
  ),
  messagesPerSecond: bound(1, "Messages from clients in a second. Further ones are refused."),
});

/** Each limit holds for the whole cluster. An absent key means no limit. */
export type Quota = Readonly<z.output<typeof quotaSchema>>;
