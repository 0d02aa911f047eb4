/** The record of the newest erasure round. src/control/erasure/erasure-rounds.ts writes it, and excerpt-keys.ts reads it to decide on encryption. */
import { JsonRecord, type Storage } from "../../storage/index.ts";

export type Stage =
  | { readonly kind: "flush" }
  | { readonly kind: "renew"; readonly begun: number; readonly frames: readonly number[] }
  | {
      readonly kind: "expire";
      /** Result of `Scrubber.begin`. */
      readonly begun: number;
      /** The newest frame of each partition that must be trimmed. */
      readonly frames: readonly number[];
      /** The oldest checkpoint of each partition that may stay. */
      readonly starts: readonly number[];
    }
  | { readonly kind: "done" };

export interface ErasureProgress {
  readonly round: number;
  readonly beganMs: number;
  readonly stage: Stage;
  /** See `ErasureRoundsPorts.dataId`. */
  readonly dataId?: string;
  /** Hash of the blob with the key for the excerpts that are made during the round (see excerpt-keys.ts). */
  readonly key?: string | undefined;
  /** The highest `round` and the latest `atMs` among the tombstones that were dropped. */
  readonly dropped: { readonly round: number; readonly atMs: number };
}

export const PROGRESS_KEY = "erasure/progress";
export const PROGRESS = new JsonRecord<ErasureProgress>(PROGRESS_KEY);
export const NO_ROUND: ErasureProgress = {
  round: 0,
  beganMs: 0,
  stage: { kind: "done" },
  dropped: { round: 0, atMs: 0 },
};

/**
 * Whether a round is running, or `caxton cluster recover` has requested a new one by removing `dataId`. The blobs and files of the
 * surviving node may still have bytes that earlier rounds removed.
 */
export function isUnfinished({ round, dataId, stage }: ErasureProgress): boolean {
  return stage.kind !== "done" || (round > 0 && dataId === undefined);
}

export async function readProgress(storage: Pick<Storage, "records">): Promise<ErasureProgress> {
  return (await PROGRESS.read(storage)).value ?? NO_ROUND;
}
