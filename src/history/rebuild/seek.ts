/** Finds a point of an actor's history in the log of its partition. */
import { CaxtonError } from "../../base/errors.ts";
import type { PastMoment } from "../../actors/contract/index.ts";
import { idOf, plainAddress } from "../../actors/message/index.ts";
import { logPosition } from "../../actors/partition/index.ts";
import type { CursorLimit, PartitionCursor } from "./partition-cursor.ts";
import type { HistoryStart } from "./source.ts";
import type { LoggedStep } from "./steps.ts";

/** The log before this position or this time must not be shown for the actor, for example because the actor was erased then. */
export interface HistoryBounds {
  readonly position: number;
  readonly timeMs: number;
}

/** The log positions between which an address belongs to one actor. */
export interface Life {
  readonly from: number;
  readonly until: number;
}

const positionOf = ({ stateFrameNo }: HistoryStart): number => logPosition(stateFrameNo + 1, 0);

const KNOWN_STARTS_MAX = 1000;
/** Caches an actor's turn count per checkpoint (-1: no such actor). Checkpoints load slowly, and later jobs often search for the same actor. */
const turnsAtStarts = new Map<string, number>();

export class Seek {
  /** Time of the oldest moment that can be shown. */
  readonly earliestMs: number;
  readonly #cursor: PartitionCursor;
  readonly #address: string;
  readonly #bounds: HistoryBounds;
  /** The states that the search can load, oldest first. Only the first can be older than `#bounds`. */
  readonly #starts: readonly HistoryStart[];

  constructor(
    cursor: PartitionCursor,
    starts: readonly HistoryStart[],
    address: string,
    erased: HistoryBounds,
    { from, until }: Life = { from: 0, until: Infinity },
  ) {
    const bounds = { ...erased, position: Math.max(erased.position, from) };
    const first = starts.findLastIndex(
      (start) => positionOf(start) <= bounds.position || start.timeMs < bounds.timeMs,
    );
    this.#starts = starts
      .slice(Math.max(0, first))
      .filter((start, i) => i === 0 || positionOf(start) <= until);
    this.earliestMs = Math.max(starts[0]!.timeMs, bounds.timeMs);
    this.#cursor = cursor;
    this.#address = address;
    this.#bounds = bounds;
  }

  /** Moves the cursor to the point. Returns the actor's log entry there, if the point identifies one. */
  async to(point: PastMoment): Promise<LoggedStep | undefined> {
    const starts = this.#starts;
    switch (point.kind) {
      case "now":
        await this.#cursor.begin(starts.at(-1)!);
        return this.#cursor.advance({});
      case "earliest":
        await this.#begin(0);
        return undefined;
      case "time":
        if (point.timeMs < this.earliestMs)
          throw this.#tooOld(new Date(point.timeMs).toISOString());
        await this.#begin(starts.findLastIndex(({ timeMs }) => timeMs <= point.timeMs));
        if (this.#cursor.timeMs <= point.timeMs) return this.#pass(point);
        this.#beforeLife();
        return undefined;
      case "position":
        return this.#toPosition(point.position);
      case "turn":
        return this.#toTurn(point.turn);
      case "message":
        return this.#toMessage(point.id);
    }
  }

  /** Loads `#starts[index]`, and skips the part of the log that `#bounds` hides. */
  async #begin(index: number): Promise<void> {
    const { position, timeMs } = this.#bounds;
    await this.#cursor.begin(this.#starts[Math.max(0, index)]!);
    if (index > 0) return;
    await this.#pass({ position });
    if (timeMs > this.#cursor.timeMs) await this.#pass({ timeMs: timeMs - 1 });
  }

  /** Advances to the limit. Passes the address, so that the cursor can skip gaps in which the actor had no turns. */
  #pass(limit: CursorLimit): Promise<LoggedStep | undefined> {
    return this.#cursor.advance(limit, this.#address, () => false);
  }

  /** Called for a time before the actor's life, with the cursor where that begins. The actor exists there only if it has taken over mail. */
  #beforeLife(): void {
    if (this.#cursor.state.actorByAddress(this.#address) === undefined) return;
    const since = new Date(this.#cursor.timeMs).toISOString();
    const text = `The present actor ${plainAddress(this.#address)} exists only since ${since}.`;
    throw new CaxtonError("ACTOR_NOT_FOUND", text);
  }

  get #turn(): number {
    return this.#cursor.state.actorByAddress(this.#address)?.turnsTotal ?? 0;
  }

  async #toPosition(position: number): Promise<LoggedStep | undefined> {
    const cursor = this.#cursor;
    await this.#begin(this.#starts.findLastIndex((start) => positionOf(start) <= position));
    if (cursor.position > position) throw this.#tooOld("That point");
    return cursor.advance({ position }, this.#address, () => cursor.position === position);
  }

  async #toTurn(turn: number): Promise<LoggedStep | undefined> {
    // Binary search for the newest checkpoint before the turn. Tries the newest two first, because most queries are for recent turns.
    const newest = this.#starts.length - 1;
    let [low, high, begun] = [0, newest, -1];
    while (low < high) {
      const middle = high >= newest - 1 ? high : Math.ceil((low + high) / 2);
      const key = `${this.#starts[middle]!.sha256} ${this.#address}`;
      if (!turnsAtStarts.has(key)) {
        await this.#begin((begun = middle));
        if (turnsAtStarts.size >= KNOWN_STARTS_MAX) turnsAtStarts.clear();
        turnsAtStarts.set(key, this.#cursor.state.actorByAddress(this.#address)?.turnsTotal ?? -1);
      }
      if (turnsAtStarts.get(key)! < turn) low = middle;
      else high = middle - 1;
    }
    if (begun !== low) await this.#begin(low);
    const reached = this.#turn;
    if (reached > turn) throw this.#tooOld(`Turn ${turn}`, `, after turn ${reached}`);
    if (reached === turn) return undefined;
    const step = await this.#cursor.advance({}, this.#address, () => this.#turn === turn);
    if (step !== undefined) return step;
    if (this.#turn === 0)
      throw this.#notFound(
        `has no turn ${turn}. For an actor that has ended, choose a time or a message id`,
      );
    throw this.#notFound(`has no turn ${turn}. Its newest one is turn ${this.#turn}`);
  }

  async #toMessage(id: string): Promise<LoggedStep | undefined> {
    const cursor = this.#cursor;
    for (let index = this.#starts.length - 1; index >= 0; index--) {
      await this.#begin(index);
      const next = this.#starts[index + 1];
      let last: number | undefined;
      await cursor.advance(
        { position: next ? positionOf(next) : Infinity },
        this.#address,
        (step) => {
          if ("root" in step && idOf(step.root) === id) last = cursor.position;
          return false;
        },
      );
      if (last !== undefined) return this.#toPosition(last);
    }
    throw this.#notFound(`has handled no message with the id ${id} since ${this.#earliest}`);
  }

  get #earliest(): string {
    return new Date(this.earliestMs).toISOString();
  }

  #tooOld(point: string, detail = ""): CaxtonError {
    const history = `the history of ${plainAddress(this.#address)}`;
    const text = `${point} is older than ${history}, which begins at ${this.#earliest}${detail}.`;
    return new CaxtonError("HISTORY_UNAVAILABLE", text);
  }

  #notFound(text: string): CaxtonError {
    return new CaxtonError("POINT_NOT_FOUND", `${plainAddress(this.#address)} ${text}.`);
  }
}
