/** Defines Event, CustomEvent and EventTarget. Targets have no parents, so events do not bubble. */
import { define } from "./define.ts";
import { DOMException } from "./dom-exception.ts";

export interface EventOptions {
  readonly bubbles?: boolean;
  readonly cancelable?: boolean;
  readonly composed?: boolean;
}

export class Event {
  readonly type: string;
  readonly bubbles: boolean;
  readonly cancelable: boolean;
  readonly composed: boolean;
  readonly timeStamp = Date.now();
  readonly isTrusted = false;
  target: EventTarget | null = null;
  currentTarget: EventTarget | null = null;
  defaultPrevented = false;
  isStopped = false;

  constructor(type: unknown, options: EventOptions = {}) {
    this.type = String(type);
    this.bubbles = options.bubbles ?? false;
    this.cancelable = options.cancelable ?? false;
    this.composed = options.composed ?? false;
  }

  preventDefault(): void {
    if (this.cancelable) this.defaultPrevented = true;
  }

  stopPropagation(): void {
    // Does nothing, because events do not bubble.
  }

  stopImmediatePropagation(): void {
    this.isStopped = true;
  }

  composedPath(): EventTarget[] {
    return this.currentTarget === null ? [] : [this.currentTarget];
  }
}

export class CustomEvent extends Event {
  readonly detail: unknown;

  constructor(type: string, options: EventOptions & { readonly detail?: unknown } = {}) {
    super(type, options);
    this.detail = options.detail ?? null;
  }
}

type Listener = ((event: Event) => unknown) | { handleEvent(event: Event): unknown };

interface Registration {
  readonly listener: Listener;
  readonly capture: boolean;
  readonly once: boolean;
  isRemoved: boolean;
}

interface ListenerOptions {
  readonly capture?: boolean;
  readonly once?: boolean;
  readonly signal?: EventTarget & { readonly aborted: boolean };
}

export class EventTarget {
  readonly #registrations = new Map<string, Registration[]>();

  protected hasListeners(type: string): boolean {
    return (this.#registrations.get(type)?.length ?? 0) > 0;
  }

  addEventListener(
    type: string,
    listener: Listener | null,
    options: ListenerOptions | boolean = {},
  ): void {
    const { capture = false, once = false, signal } = optionsOf(options);
    if (listener === null || signal?.aborted === true) return;
    const known = this.#registrations.get(type) ?? [];
    if (known.some((one) => one.listener === listener && one.capture === capture)) return;
    this.#registrations.set(type, [...known, { listener, capture, once, isRemoved: false }]);
    signal?.addEventListener("abort", () => this.removeEventListener(type, listener, capture));
  }

  removeEventListener(
    type: string,
    listener: Listener | null,
    options: ListenerOptions | boolean = {},
  ): void {
    const { capture = false } = optionsOf(options);
    const left = this.#registrations.get(type)?.filter((one) => {
      const isIt = one.listener === listener && one.capture === capture;
      if (isIt) one.isRemoved = true;
      return !isIt;
    });
    if (left !== undefined) this.#registrations.set(type, left);
  }

  /**
   * Calls the listeners synchronously. If a listener throws, the others still run, and the error goes to the agent's
   * log.
   */
  dispatchEvent(event: Event): boolean {
    if (event.currentTarget !== null) {
      throw new DOMException("The event is already being dispatched.", "InvalidStateError");
    }
    event.target = event.currentTarget = this;
    for (const one of this.#registrations.get(event.type) ?? []) {
      if (one.isRemoved) continue;
      if (one.once) this.removeEventListener(event.type, one.listener, one.capture);
      try {
        const { listener } = one;
        if (typeof listener === "function") listener.call(this, event);
        else listener.handleEvent(event);
      } catch (error) {
        queueMicrotask(() => {
          throw error;
        });
      }
      if (event.isStopped) break;
    }
    event.currentTarget = null;
    return !event.defaultPrevented;
  }
}

function optionsOf(options: ListenerOptions | boolean): ListenerOptions {
  return typeof options === "boolean" ? { capture: options } : options;
}

define({ Event, CustomEvent, EventTarget });
