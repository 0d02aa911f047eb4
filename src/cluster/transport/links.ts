/**
 * Knows which nodes hear each other, and chooses a third node for the messages to a node whose link is cut.
 *
 * NATS servers pass a message on only once, so two of them that can't reach each other don't use a third one. Each report of
 * a node lists the nodes that it hears directly.
 */

/** Silence after which a node no longer lists another one. It is three reports. */
const UNHEARD_MS = 450;
/**
 * Age at which a report no longer shows that its node is reachable. The other nodes have stopped listing a node that has died
 * by then. A cut is bypassed before its ends count each other as dead.
 */
const OUTDATED_MS = 600;

interface Peer {
  directMs: number;
  reportedMs: number;
  /** Undefined for nodes of releases that don't relay. */
  hears: ReadonlySet<string> | undefined;
}

export class Links {
  readonly #self: string;
  readonly #peers = new Map<string, Peer>();
  #bridges: ReadonlyMap<string, string> = new Map();

  constructor(self: string) {
    this.#self = self;
  }

  /** For each node that this one can't reach directly, the node that relays. */
  get bridges(): ReadonlyMap<string, string> {
    return this.#bridges;
  }

  reported(
    id: string,
    hears: readonly string[] | undefined,
    isDirect: boolean,
    nowMs: number,
  ): void {
    const directMs = isDirect ? nowMs : (this.#peers.get(id)?.directMs ?? -Infinity);
    this.#peers.set(id, { directMs, reportedMs: nowMs, hears: hears && new Set(hears) });
  }

  /** Called when this node has stood still, and so could not hear the others. */
  stoodStill(durationMs: number, nowMs: number): void {
    for (const peer of this.#peers.values()) {
      peer.directMs = Math.min(nowMs, peer.directMs + durationMs);
      peer.reportedMs = Math.min(nowMs, peer.reportedMs + durationMs);
    }
  }

  /** Returns the nodes that this one hears directly. */
  hears(nowMs: number): string[] {
    return [...this.#peers].flatMap(([id, { directMs }]) =>
      nowMs - directMs <= UNHEARD_MS ? id : [],
    );
  }

  /** Chooses the bridges again. Returns the nodes whose route has changed: earlier messages to them may be lost or overtaken. */
  update(nowMs: number): string[] {
    const reached = [...this.#peers].filter(
      ([, { reportedMs, hears }]) =>
        nowMs - reportedMs <= OUTDATED_MS && hears?.has(this.#self) !== false,
    );
    const direct = new Set([this.#self, ...reached.map(([id]) => id)]);
    const before = this.#bridges;
    const bridges = new Map<string, string>();
    for (const [bridge, { hears = [] }] of reached) {
      for (const id of hears) {
        const isChosen = !bridges.has(id) || before.get(id) === bridge;
        if (!direct.has(id) && isChosen) bridges.set(id, bridge);
      }
    }
    this.#bridges = bridges;
    const bridged = new Set([...before.keys(), ...bridges.keys()]);
    return [...bridged].filter((id) => before.get(id) !== bridges.get(id));
  }
}
