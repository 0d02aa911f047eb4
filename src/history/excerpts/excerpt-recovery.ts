/** Applies the log entries kept for one namespace. Messages get the sequence numbers and positions that they had in the full log. */
import { visitEntryAt } from "../../storage/frame-entries.ts";
import { type Delivery, logPosition } from "../../actors/partition/index.ts";
import { StepRecovery } from "../rebuild/steps.ts";
import type { ExcerptDelivery, ExcerptEntry } from "./excerpt-format.ts";

/** A dummy frame header to put before an entry, because the entry decoder reads the header to detect an older format. */
const NO_HEADER = Buffer.alloc(8);

export class ExcerptRecovery extends StepRecovery {
  /** Log position of the first byte of the buffer that is being applied. */
  #origin = 0;
  #deliveries: Iterator<ExcerptDelivery, undefined> = [].values();

  beginWith(checkpoint: Buffer): void {
    this.state.local.keepsClientIds = false;
    this.begin("", checkpoint);
  }

  applyEntry({ frame, from, lastSeq, lastNowMs, bytes, deliveries }: ExcerptEntry): void {
    const { frameNo, elapsedMs, wallMs, pausedMs } = frame;
    Object.assign(this.state.time, { elapsedMs, wallMs, pausedMs, lastNowMs, entryMs: elapsedMs });
    this.state.lastSeq = lastSeq;
    this.state.local.entryPosition = () => logPosition(frameNo, from);
    this.#deliveries = deliveries.values();
    if (bytes.length > 0) {
      this.#origin = logPosition(frameNo, from) - NO_HEADER.length;
      visitEntryAt(Buffer.concat([NO_HEADER, bytes]), NO_HEADER.length, this);
    } else {
      for (const { offset, envelope, flags } of deliveries) {
        this.#origin = logPosition(frameNo, offset);
        this.deliver(envelope, 0, envelope.length, flags);
      }
    }
    this.endFrame();
  }

  protected override position(offset: number): number {
    return this.#origin + offset;
  }

  protected override deliver(
    frame: Buffer,
    offset: number,
    length: number,
    flags: number,
  ): Delivery {
    const { seq } = this.#deliveries.next().value!;
    if (seq === 0) return { kind: "discarded" };
    this.state.lastSeq = seq - 1;
    return super.deliver(frame, offset, length, flags);
  }
}
