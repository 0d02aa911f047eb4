/** Shows what an agent or a namespace uses beside its quota. */
import type { QuotaUse } from "../src/gen/caxton/v1/quota.ts";
import type { Column } from "./output.ts";

const TITLES: Readonly<Record<string, string>> = {
  fuelPerSecond: "FUEL/S",
  memoryBytesMax: "MEMORY",
  actorsMax: "ACTORS",
  storedBytesMax: "STORED",
  messagesPerSecond: "MESSAGES/S",
};
const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 });
const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

interface WithUse {
  readonly use: readonly QuotaUse[];
}

/** Columns for a table, with short numbers such as `1.5MiB/64MiB`. */
export const USE_COLUMNS: readonly Column<WithUse>[] = Object.entries(TITLES).map(
  ([key, title]) => ({
    title,
    value: ({ use }) => {
      const { used, quota = 0 } = use.find((each) => each.key === key) ?? {};
      if (used === undefined) return "-";
      const text = (n: number): string => (key.includes("Bytes") ? shortBytes(n) : SHORT.format(n));
      return quota === 0 ? text(used) : `${text(used)}/${text(quota)}`;
    },
  }),
);

/** Returns a line for each resource, with exact numbers and the key that a manifest has for it. */
export function useFacts({ use }: WithUse): Column<unknown>[] {
  return use.map(({ key, used, quota, waitedMs }) => {
    const limit = quota === 0 ? ", no quota" : ` of ${quota} (${key})`;
    const waited = waitedMs === 0 ? "" : `; work has waited for ${(waitedMs / 1000).toFixed(1)} s`;
    return {
      title: `USED ${TITLES[key] ?? key}`,
      value: () => `${Math.round(used)}${limit}${waited}`,
    };
  });
}

function shortBytes(bytes: number): string {
  const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1024 ** power).toFixed(1))}${BYTE_UNITS[power]}`;
}
