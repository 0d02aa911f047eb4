/**
 * Passes requests of clients through the real router to the owner of their partition.
 *
 * The router reads only the receiver, the id and the timeout of a message. So the content of its input is the whole
 * envelope here, and its result is the answer of the partition as it is.
 */
import type { AskInput } from "../../src/actors/contract/messages.ts";
import type { PartitionCalls } from "../../src/actors/pool/cluster-port.ts";
import type { SendTicket } from "../../src/actors/partition/state/routed-sends.ts";
import { partitionOfReceiver } from "../../src/actors/message/address.ts";
import { decodeMessage } from "../../src/actors/message/envelope.ts";
import { unavailable } from "../../src/actors/pool/unavailable.ts";
import { CaxtonError, ensureError, hasCode } from "../../src/base/errors.ts";
import type { SimNode } from "./sim-node.ts";
import { type Answered, type ClientAnswer, isLost } from "./sim-requests.ts";

interface Result {
  readonly answer: ClientAnswer;
  readonly envelope: Buffer | undefined;
}

const LOST: Result = { answer: { kind: "lost" }, envelope: undefined };

export interface RoutedRequestsPorts {
  readonly node: SimNode;
  readonly partitions: number;
  router(): PartitionCalls;
  failed(error: Error): void;
}

export class RoutedRequests {
  private readonly ports: RoutedRequestsPorts;
  private readonly waiting = new Set<Answered>();

  constructor(ports: RoutedRequestsPorts) {
    this.ports = ports;
  }

  /** Called by a client of this node. A request with a timeout is an ask. */
  submit(
    {
      envelope,
      chosenId,
      waitsForMailbox,
    }: { envelope: Buffer; chosenId: boolean; waitsForMailbox: boolean },
    timeoutMs: number | undefined,
    answered: Answered,
  ): void {
    const { id, receiver } = decodeMessage(envelope, 0);
    const input = { ...(chosenId && { id }), receiver, content: envelope, waitsForMailbox };
    const router = this.ports.router();
    this.waiting.add(answered);
    this.ports.node.run(() => {
      const call =
        timeoutMs === undefined ? router.send(input) : router.ask({ ...input, timeoutMs });
      this.answer(call, answered).catch((error: unknown) => {
        this.ports.failed(ensureError(error));
      });
    });
  }

  private async answer(call: Promise<unknown>, answered: Answered): Promise<void> {
    const { answer, envelope } = (await call.catch((error: unknown) => {
      if (isLost(error) || hasCode(error, "ASK_TIMEOUT")) return LOST;
      throw error;
    })) as Result;
    if (this.waiting.delete(answered)) answered(answer, envelope);
  }

  /** Called when the process ends, or no longer serves clients. */
  lose(): void {
    for (const answered of this.waiting) answered(LOST.answer, undefined);
    this.waiting.clear();
  }

  /** Called by the router of any node with a request to a partition of this node. */
  serve<T>(
    { receiver, content, timeoutMs, waitsForMailbox = false }: AskInput,
    ticket?: SendTicket,
  ): Promise<T> {
    const { node, partitions } = this.ports;
    const partition = partitionOfReceiver(receiver, partitions);
    if (!node.isReady(partition)) return Promise.reject(unavailable(partition));
    return new Promise((resolve, reject) => {
      // The router gives each message an id or a ticket.
      const submission = {
        partition,
        chosenId: ticket === undefined,
        ticket,
        waitsForMailbox,
        wantsReply: timeoutMs !== undefined,
      };
      let cancelTimeout = (): void => undefined;
      const requestId = node.requests.submit(submission, Buffer.from(content), (answer, reply) => {
        cancelTimeout();
        if (answer.kind === "lost") reject(unavailable(partition));
        else resolve({ answer, envelope: reply } satisfies Result as T);
      });
      if (timeoutMs === undefined) return;
      cancelTimeout = node.after(timeoutMs, () => {
        node.requests.forget(partition, requestId);
        reject(new CaxtonError("ASK_TIMEOUT"));
      });
    });
  }
}
