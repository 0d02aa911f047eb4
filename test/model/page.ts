/** A client of the room, as a page would be. It shows the list from the frames that it gets, over all kills and resets. */
import { connect, type Room } from "../../sdk/browser/caxton.ts";
import { ROOM } from "./agent.ts";
import type { Nodes } from "./nodes.ts";

export class Page {
  readonly room: Room;
  /** Undefined until the first frame of a socket. */
  #items: string[] | undefined;
  #resetsDue = 0;
  #resets = 0;
  /** Set from `expectReset` until the page agrees with the model. Another reset would hide frames that were lost or doubled. */
  mayReset = false;
  /** Set until a frame or a reset shows whether the page could resume. Its socket is open before the node has read the log. */
  mayFailToResume = false;
  #hadWrongReset = false;

  constructor(nodes: Nodes) {
    // A node has another port after each start.
    class ToAnyNode extends WebSocket {
      constructor(...[, protocols]: ConstructorParameters<typeof WebSocket>) {
        super(`ws://${nodes.routes}/socket/${ROOM}`, protocols);
      }
    }
    this.room = connect("ws://127.0.0.1", {
      WebSocket: ToAnyNode,
      onmessage: (data) => {
        const { items, item } = JSON.parse(data as string) as { items?: string[]; item: string };
        this.mayFailToResume = false;
        this.#items = items ?? [...this.#items!, item];
      },
      onreset: () => {
        this.#items = undefined;
        this.#resets++;
        this.#hadWrongReset ||= !this.mayReset && !this.mayFailToResume;
        this.mayFailToResume = false;
      },
    });
  }

  /** The number of resets after the actor's state is replaced. A page without a socket gets none. */
  get nextReset(): number {
    return this.#resets + (this.room.id === undefined ? 0 : 1);
  }

  expectReset(due = this.nextReset): void {
    this.#resetsDue = due;
    this.mayReset = true;
  }

  get shown(): string[] | string {
    if (this.#hadWrongReset) return "unexpected reset";
    if (this.#resets < this.#resetsDue) return "no reset";
    return this.room.isOpen && this.#items !== undefined ? this.#items : "not connected";
  }
}
