/** The keys under which the public objects of streams keep their state. Programs without streams have only this file. */

export const READABLE: unique symbol = Symbol("readable");
export const WRITABLE: unique symbol = Symbol("writable");
/** The key in controllers, readers, writers and the other helpers. */
export const STATE: unique symbol = Symbol("state");
