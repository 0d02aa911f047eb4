/**
 * The requests of clients to the partitions of one process, like src/actors/pool/calls/local-partitions.ts.
 *
 * 1. Each request ends: with its result, when its partition is lost, or when storage is unreachable for long.
 */
import type { ClientSubmission } from "../../src/actors/partition/intake/client-intake.ts";
import type { ClientResult } from "../../src/actors/partition/state/client-result.ts";
import { SubmissionRows, unpackResults } from "../../src/actors/worker/client-rows.ts";
import type { ClientResults } from "../../src/actors/worker/from-worker.ts";
import type { ToWorker } from "../../src/actors/worker/to-worker.ts";
import { hasCode } from "../../src/base/errors.ts";
import type { Coverage } from "./coverage.ts";

/** Time after which clients get the error that storage is unreachable: see src/storage/storage-availability.ts. */
const AWAY_LONG_MS = 5000;

export type ClientAnswer = ClientResult | { readonly kind: "lost" };
export type Submission = Omit<ClientSubmission, "requestId" | "envelope"> & {
  readonly partition: number;
};
export type Answered = (answer: ClientAnswer, reply: Buffer | undefined) => void;

export interface SimRequestsPorts {
  readonly coverage: Coverage;
  nowMs(): number;
  /** Runs the action later, unless the process ends first. */
  after(delayMs: number, action: () => void): () => void;
  post(partition: number, message: ToWorker): void;
  /** Called when an answer is sent to a client. The content of the answer must be durable by then. */
  leaving(result: ClientResult, reply: Buffer | undefined): void;
}

export class SimRequests {
  private readonly ports: SimRequestsPorts;
  private readonly requests = new Map<number, { partition: number; answered: Answered }>();
  private lastRequest = 0;
  /** Time since when storage is unreachable. Infinity if it is reachable. */
  unreachableSinceMs = Infinity;
  private cancelLong: () => void = () => undefined;

  constructor(ports: SimRequestsPorts) {
    this.ports = ports;
  }

  submit(submission: Submission, envelope: Buffer, answered: Answered): number {
    const { partition } = submission;
    const requestId = ++this.lastRequest;
    if (this.ports.nowMs() - this.unreachableSinceMs >= AWAY_LONG_MS) {
      answered(refusal(requestId), undefined);
      return requestId;
    }
    this.requests.set(requestId, { partition, answered });
    const rows = new SubmissionRows();
    rows.add(partition, { ...submission, requestId, envelope });
    this.ports.post(partition, rows.finish());
    return requestId;
  }

  /** Called when the client no longer waits. */
  forget(partition: number, requestId: number): void {
    this.requests.delete(requestId);
    this.ports.post(partition, { kind: "forget", partition, requestId });
  }

  results(message: ClientResults): void {
    for (const result of unpackResults(message)) {
      const request = this.requests.get(result.requestId);
      // The partition was lost, or the client no longer waits.
      if (request === undefined) continue;
      this.requests.delete(result.requestId);
      const reply = result.kind === "reply" ? result.envelope : undefined;
      this.ports.leaving(result, reply);
      request.answered(result, reply);
    }
  }

  /** Fails the requests to these partitions, or all requests. */
  lose(partitions?: ReadonlySet<number>): void {
    for (const [requestId, { partition, answered }] of this.requests) {
      if (partitions?.has(partition) === false) continue;
      this.requests.delete(requestId);
      answered({ kind: "lost" }, undefined);
    }
  }

  markUnreachable(): void {
    this.unreachableSinceMs = this.ports.nowMs();
    this.cancelLong = this.ports.after(AWAY_LONG_MS, () => {
      this.ports.coverage.hit("storage away for long");
      const requests = [...this.requests];
      this.requests.clear();
      for (const [requestId, { answered }] of requests) answered(refusal(requestId), undefined);
    });
  }

  markReachable(): void {
    this.unreachableSinceMs = Infinity;
    this.cancelLong();
  }
}

/** Returns true for the errors of requests to a partition that is not open, or not any more. */
export function isLost(error: unknown): boolean {
  return hasCode(error, "PARTITION_UNAVAILABLE") || hasCode(error, "NOT_READY");
}

function refusal(requestId: number): ClientResult {
  return { kind: "refused", requestId, code: "STORAGE_UNAVAILABLE", reason: "no leader" };
}
