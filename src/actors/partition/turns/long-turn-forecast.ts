/**
 * Predicts from an agent's earlier turns whether its next one is long. A long turn that was not predicted is stopped and
 * starts again, and a short one that was predicted waits for the other thread.
 *
 * Turns that begin a handler and turns that continue one are predicted apart: a handler may prepare a thousand asks, or
 * one call to a model, and then get their answers in short turns.
 */
import { LONG_TURN_FUEL } from "./turn-batch.ts";

/** Short turns that follow a long one of their kind to the other thread. Moving them costs about as much as one stop. */
const FOLLOWERS_MIN = 32;
/** The same for an agent whose long turns have recurred. After as many turns of any kind, long turns are forgotten. */
const FOLLOWERS_MAX = 1000;
/** A short turn counts once more for each LARGE_STEP_BYTES above LARGE_ACTOR_BYTES that are copied for it. */
const LARGE_ACTOR_BYTES = 16 * 1024 * 1024;
const LARGE_STEP_BYTES = 256 * 1024;

class TurnKind {
  /** Short turns since the last one that was worth moving. */
  shortTurns = Infinity;
  private followers = 0;

  get isLong(): boolean {
    return this.shortTurns < this.followers;
  }

  noteLong(): void {
    const recurs = this.shortTurns < FOLLOWERS_MAX;
    const learnt = recurs ? Math.max(this.followers, 2 * this.shortTurns) : 0;
    this.followers = Math.min(FOLLOWERS_MAX, Math.max(FOLLOWERS_MIN, learnt));
    this.shortTurns = 0;
  }
}

export class LongTurnForecast {
  /** Whether turns of any kind are expected to be long. */
  hasLongTurns = false;
  private readonly first = new TurnKind();
  private readonly further = new TurnKind();
  /** Turns since the last long one. */
  private turns = Infinity;

  isLong(continues: boolean): boolean {
    return this.hasLongTurns && (continues ? this.further : this.first).isLong;
  }

  /** Called for each turn, and for each stop. A medium turn keeps an agent with long turns on the other thread. */
  note(continues: boolean, fuel: number, isMedium: boolean, copiedBytes: number): void {
    const isLong = fuel >= LONG_TURN_FUEL;
    if (!isLong && this.turns === Infinity) return;
    const kind = continues ? this.further : this.first;
    const count = 1 + Math.floor(Math.max(0, copiedBytes - LARGE_ACTOR_BYTES) / LARGE_STEP_BYTES);
    this.turns = isLong ? 0 : this.turns + count;
    if (isLong || (isMedium && this.hasLongTurns)) kind.noteLong();
    else kind.shortTurns += count;
    if (this.turns >= FOLLOWERS_MAX) {
      this.turns = this.first.shortTurns = this.further.shortTurns = Infinity;
    }
    this.hasLongTurns = this.first.isLong || this.further.isLong;
  }
}
