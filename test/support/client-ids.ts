import { ClientIds } from "../../src/actors/partition/state/client-ids.ts";
import { type StateSettings, UNLIMITED } from "../../src/actors/partition/state/state-settings.ts";

export function clientIdsWith(
  clientIdsMax: number,
  clientIdBytesMax: number,
  dedupWindowMs: number,
  others: Partial<StateSettings> = {},
): ClientIds {
  const ids = new ClientIds();
  ids.configure({ ...UNLIMITED, clientIdsMax, clientIdBytesMax, dedupWindowMs, ...others });
  return ids;
}
