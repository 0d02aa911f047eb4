import { IdSeries } from "../../sdk/client-ts/id-series.ts";

/** Returns the ids of a series for the receiver up to their number. `name` replaces the random digits. */
export function seriesPrefix(receiver: string, name = 0): string {
  return `${new IdSeries().take(receiver).prefix.slice(0, 11)}${String(name).padStart(16, "0")}.`;
}
