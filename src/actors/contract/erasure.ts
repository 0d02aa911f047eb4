import type { Page, PageRequest } from "./pages.ts";

export interface ErasureTimes {
  /** Deadline by which the bytes are removed from the storage. */
  readonly erasedByMs: number;
  /** Deadline by which they are removed from the archive. 0 if the server has no archive. */
  readonly archiveErasedByMs: number;
}

export interface DeletedActor extends ErasureTimes {
  /** False if the actor had already been deleted. */
  readonly existed: boolean;
}

export interface PrefixDeletion {
  readonly namespace: string;
  readonly agent: string;
  readonly keyPrefix: string;
  readonly isDryRun: boolean;
}

/** The items are escaped addresses. The times are 0 in a dry run. */
export interface DeletedActors extends Page<string>, ErasureTimes {}

/** Whether data that an actor produced at `timeMs` belongs to a deleted actor. The address is escaped. */
export type IsDeleted = (address: string, timeMs: number) => boolean;

export interface PastDeletions {
  /** Time of the newest deletion, or 0. */
  readonly newestMs: number;
  /** Like `IsDeleted`, but also true for any address up to the time of the newest dropped tombstone, because a dropped tombstone's actor is unknown. */
  readonly covers: IsDeleted;
}

export interface ErasureOperations {
  /** Deletes an actor and hides its history. Rejects with ACTOR_NOT_FOUND if the server has no data of it at all. */
  deleteActor(address: string): Promise<DeletedActor>;
  /** Deletes one page of the selected actors, each like `deleteActor`. */
  deleteActors(deletion: PrefixDeletion, page: PageRequest): Promise<DeletedActors>;
  readDeletions(): Promise<PastDeletions>;
  /**
   * Registers the function that removes the data of deleted actors from the event consumer's streams. One node calls it at the end of each
   * erasure round (a batch of deletions), once all older events are published, and retries if it rejects.
   */
  eraseWith(erase: (isDeleted: IsDeleted) => Promise<void>): void;
}
