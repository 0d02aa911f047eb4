/** Decides what a restore does with the revocations and erasures that followed its moment, and says so. */
import { addLaterErasures, isoTime, type LaterChanges } from "../backup/index.ts";
import { plainAddress } from "../actors/message/index.ts";
import { carryRevocations } from "../api/index.ts";

const NAMES_SHOWN_MAX = 20;

function listed(names: readonly string[]): string[] {
  const more = names.length - NAMES_SHOWN_MAX;
  const shown = names.slice(0, NAMES_SHOWN_MAX).concat(more > 0 ? [`and ${more} more`] : []);
  return shown.map((name) => `  ${name}`);
}

export interface LaterReport {
  readonly lines: readonly string[];
  /** Printed after the lines. `backup resume` prints them too, as a part of the pause's reason. */
  readonly warnings: readonly string[];
}

/** Changes the restored records, and returns a report for the operator. `later` is undefined for a backup file. */
export function applyLaterChanges(
  records: Map<string, Uint8Array>,
  later: LaterChanges | undefined,
  undoesRevocations: boolean,
): LaterReport {
  addLaterErasures(records, later?.erased ?? []);
  if (later === undefined) {
    const line =
      "Later changes are undone: deleted actors and revoked tokens are back. Delete and revoke them again";
    return { lines: [line], warnings: [] };
  }
  const changed = undoesRevocations ? new Map(records) : records;
  const revoked = later.records.flatMap(({ first, newest }) =>
    carryRevocations(changed, newest, first),
  );
  const lines = ["Later changes are undone"];
  if (revoked.length > 0) {
    const title = undoesRevocations
      ? "These were revoked later, and are valid again:"
      : "These were revoked later, and stay revoked. If no admin is left, start with CAXTON_OPERATOR_TOKEN:";
    lines.push([title, ...listed(revoked)].join("\n"));
  }
  if (later.erased.length > 0) {
    const title =
      "These were erased later. Those that existed at the time are back. 'caxton backup resume --erase' erases them again:";
    lines.push([title, ...listed(later.erased.map(plainAddress))].join("\n"));
  }
  return { lines, warnings: unknownChanges(later) };
}

function unknownChanges({ unnamed, unknownAfterMs }: LaterChanges): string[] {
  const sentences: string[] = [];
  if (unnamed > 0) {
    sentences.push(
      `The archive lacks the names of ${unnamed} of the later erasures. The restored server has no such actors, but waiting messages may create them again`,
    );
  }
  if (unknownAfterMs !== undefined) {
    sentences.push(
      `A part of the archive after ${isoTime(unknownAfterMs)} is damaged or has another key. Erasures and revocations in it are unknown: repeat them yourself`,
    );
  }
  return sentences;
}
