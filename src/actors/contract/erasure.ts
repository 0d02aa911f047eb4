export interface ErasureTimes {
  /** Time by which the bytes are gone from the storage. */
  readonly erasedByMs: number;
  /** The same for the archive. 0 if the server has none. */
  readonly archiveErasedByMs: number;
}

export interface DeletedActor extends ErasureTimes {
  /** False if the actor was gone already. */
  readonly existed: boolean;
}

/** Whether what an actor did at a time was deleted. The address is escaped. */
export type IsDeleted = (address: string, timeMs: number) => boolean;

export interface PastDeletions {
  /** Time of the newest deletion, or 0. */
  readonly newestMs: number;
  /** Holds for every actor up to the time of the newest deletion whose mark is dropped. */
  readonly covers: IsDeleted;
}

export interface ErasureOperations {
  /** Deletes an actor and hides its past. Rejects with ACTOR_NOT_FOUND if the server has no trace of it. */
  deleteActor(address: string): Promise<DeletedActor>;
  readDeletions(): Promise<PastDeletions>;
  /**
   * Sets the function that removes the data of deleted actors from the streams of the expected event consumer. One node calls it
   * at the end of each round of erasure, when all older events are published. It is called again if it rejects.
   */
  eraseWith(erase: (isDeleted: IsDeleted) => Promise<void>): void;
}
