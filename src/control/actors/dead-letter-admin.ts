/** The API's operations on dead letters. A dead letter's id is `<partition>-<seq>`. */
import { CaxtonError, hasCode } from "../../base/errors.ts";
import {
  type AgentFilter,
  type DeadLetter,
  type DeadLetterOperations,
  deadLetterSeqOf,
  type FilteredPageRequest,
  type Page,
} from "../../actors/contract/index.ts";
import { addressFilter, type PartitionAccess } from "../../actors/pool/index.ts";
import type { RetriableLetter } from "../../actors/partition/index.ts";

const SOCKET_HINT =
  "The dead letter stays. If the agent needs its content, send that as an ordinary message, and drop the dead letter.";

export class DeadLetterAdmin implements DeadLetterOperations {
  private readonly partitions: PartitionAccess;

  constructor(partitions: PartitionAccess) {
    this.partitions = partitions;
  }

  async list(
    filter: AgentFilter,
    page: FilteredPageRequest<DeadLetter>,
  ): Promise<Page<DeadLetter>> {
    const addresses = addressFilter(filter);
    return this.partitions.page(
      page,
      (partition, after, max, bytesMax) =>
        this.partitions.query({
          kind: "dead-letters",
          partition,
          ...addresses,
          after: Number(after),
          max,
          bytesMax,
        }),
      (letter) => String(deadLetterSeqOf(letter.id)),
      ({ message }) => message.content.length,
    );
  }

  async retry(id: string): Promise<void> {
    try {
      await this.dispose(id, "dead-letter-retry");
    } catch (error) {
      // A partition that refuses a retry also answers DEAD_LETTER_NOT_FOUND. Reads the dead letter again to report the real reason for the refusal.
      if (hasCode(error, "DEAD_LETTER_NOT_FOUND")) checkRetry(await this.get(id).catch(() => ({})));
      throw error;
    }
  }

  drop(id: string): Promise<void> {
    return this.dispose(id, "dead-letter-drop");
  }

  async get(id: string): Promise<RetriableLetter> {
    const match = /^(\d{1,5})-(\d{1,15})$/.exec(id);
    const partition = Number(match?.[1] ?? -1);
    const seq = Number(match?.[2]);
    const letter =
      partition >= 0 && partition < this.partitions.count
        ? await this.partitions.query({
            kind: "dead-letter",
            partition,
            seq,
          })
        : undefined;
    if (letter !== undefined) return letter;
    throw new CaxtonError("DEAD_LETTER_NOT_FOUND", `No dead letter has the id ${id}.`);
  }

  private async dispose(id: string, kind: "dead-letter-retry" | "dead-letter-drop"): Promise<void> {
    const letter = await this.get(id);
    if (kind === "dead-letter-retry") checkRetry(letter);
    await this.partitions.control(letter.partition, { kind, seq: deadLetterSeqOf(id) });
  }
}

function checkRetry({ retryRefusal }: Partial<RetriableLetter>): void {
  if (retryRefusal === undefined) return;
  const { code, reason } = retryRefusal;
  throw new CaxtonError(code, reason, code === "SOCKET_EXPIRED" ? { hint: SOCKET_HINT } : {});
}
