/** The parts of streams that other code needs, such as the keys under which the public objects keep their state. Programs without streams have only this file. */

/** Counts the calls of `pull` and `transform`. The sender of a response estimates the work of a turn by them. */
export const callbacks = { count: 0 };

export const READABLE: unique symbol = Symbol("readable");
export const WRITABLE: unique symbol = Symbol("writable");
/** The key in controllers, readers, writers and the other helpers. */
export const STATE: unique symbol = Symbol("state");
