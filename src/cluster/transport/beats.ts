/**
 * A beat is the short form of a report that repeats its node's last full one, together with the heartbeat or the answer to it.
 * The nodes of an idle cluster send little else, and V8's format would take much of their CPU time.
 *
 * Owns the last full report of this node, and that of each other node.
 *
 * Format: the process id (u32), the index of the election's message in KINDS (u16), and 0 (u16) where a part (parts.ts) has the number
 * of parts. Then the report's number, the number of the full report, the wall clock, the term and the heartbeat's time (each f64), and the node's id.
 */
import { asBuffer } from "../../base/bytes.ts";
import type { NodeReport } from "../membership/members.ts";
import type { Message } from "../raft/messages.ts";

const KINDS = [undefined, "heartbeat", "heard"] as const;
const ID_OFFSET = 48;

/** The messages of the election that repeat while the leader stays. */
export type Pulse = Extract<Message, { kind: "heartbeat" | "heard" }>;

export interface Beat {
  readonly from: string;
  readonly processId: number;
  /** Undefined if this node lacks the full report. */
  readonly report: NodeReport | undefined;
  readonly pulse: Pulse | undefined;
}

export function isPulse(message: Message): message is Pulse {
  return message.kind === "heartbeat" || message.kind === "heard";
}

export function isBeat(data: Uint8Array): boolean {
  return data[6] === 0 && data[7] === 0;
}

export class Beats {
  #own: { readonly report: NodeReport; readonly text?: string } | undefined;
  readonly #others = new Map<string, NodeReport>();

  /** Called with each full report that this node sends. */
  sent(report: NodeReport): void {
    this.#own = { report, text: lastingTextOf(report) };
  }

  /** Makes the next report a full one. */
  interrupt(): void {
    this.#own &&= { report: this.#own.report };
  }

  /** Called with each full report of another node. */
  received(report: NodeReport): void {
    this.#others.set(report.id, report);
  }

  /** Returns undefined if the report differs from the last full one. */
  encode(report: NodeReport, pulse: Pulse | undefined): Buffer | undefined {
    if (this.#own?.text !== lastingTextOf(report)) return undefined;
    const bytes = Buffer.allocUnsafe(ID_OFFSET + Buffer.byteLength(report.id));
    bytes.writeUInt32LE(report.processId, 0);
    bytes.writeUInt32LE(KINDS.indexOf(pulse?.kind), 4);
    bytes.writeDoubleLE(report.number!, 8);
    bytes.writeDoubleLE(this.#own.report.number!, 16);
    bytes.writeDoubleLE(report.wallMs!, 24);
    bytes.writeDoubleLE(pulse?.term ?? 0, 32);
    bytes.writeDoubleLE(pulse?.sentMs ?? 0, 40);
    bytes.write(report.id, ID_OFFSET);
    return bytes;
  }

  /** Returns undefined for a beat of this process, which comes back like all messages to all nodes. */
  decode(data: Uint8Array): Beat | undefined {
    const bytes = asBuffer(data);
    const [processId, from] = [bytes.readUInt32LE(0), bytes.toString("utf8", ID_OFFSET)];
    if (processId === this.#own?.report.processId && from === this.#own.report.id) return undefined;
    const full = this.#others.get(from);
    if (full?.processId !== processId || full.number !== bytes.readDoubleLE(16))
      return { from, processId, report: undefined, pulse: undefined };
    const kind = KINDS[bytes.readUInt16LE(4)];
    return {
      from,
      processId,
      report: { ...full, number: bytes.readDoubleLE(8), wallMs: bytes.readDoubleLE(24) },
      pulse: kind && { kind, term: bytes.readDoubleLE(32), sentMs: bytes.readDoubleLE(40) },
    };
  }
}

/** Returns the part of a report that a beat does not carry. */
function lastingTextOf(report: NodeReport): string {
  return JSON.stringify({ ...report, number: 0, wallMs: 0 });
}
