/** The API's operations on dead letters. A dead letter's id is `<partition>-<seq>`. */
import { CaxtonError } from "../../base/errors.ts";
import type {
  AgentFilter,
  DeadLetter,
  DeadLetterOperations,
  FilteredPageRequest,
  Page,
} from "../contract/kernel.ts";
import type { QuotaRefusal } from "../partition/state/quota-use.ts";
import { addressFilter } from "../pool/calls/partition-access.ts";
import type { PartitionAccess } from "../pool/calls/partition-access.ts";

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
      (partition, after, max) =>
        this.partitions.query({
          kind: "dead-letters",
          partition,
          ...addresses,
          after: Number(after),
          max,
        }),
      (letter) => letter.id.slice(letter.id.indexOf("-") + 1),
    );
  }

  retry(id: string): Promise<void> {
    return this.dispose(id, "dead-letter-retry");
  }

  drop(id: string): Promise<void> {
    return this.dispose(id, "dead-letter-drop");
  }

  async get(id: string): Promise<DeadLetter & { readonly retryRefusal?: QuotaRefusal }> {
    const match = /^(\d{1,5})-(\d{1,15})$/.exec(id);
    const partition = Number(match?.[1] ?? -1);
    const seq = Number(match?.[2]);
    const letter =
      partition >= 0 && partition < this.partitions.count
        ? await this.partitions.query<DeadLetter | undefined>({
            kind: "dead-letter",
            partition,
            seq,
          })
        : undefined;
    if (letter !== undefined) return letter;
    throw new CaxtonError("DEAD_LETTER_NOT_FOUND", `No dead letter has the id ${id}.`);
  }

  private async dispose(id: string, kind: "dead-letter-retry" | "dead-letter-drop"): Promise<void> {
    const { partition, retryRefusal } = await this.get(id);
    if (kind === "dead-letter-retry" && retryRefusal !== undefined) {
      throw new CaxtonError(retryRefusal.code, retryRefusal.reason);
    }
    await this.partitions.control(partition, { kind, seq: Number(id.split("-")[1]) });
  }
}
