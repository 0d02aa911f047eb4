/**
 * Stores retired revisions, which only retained history still references. Their records have a separate prefix, so nodes don't load them. A revision's
 * retired record is written before its normal record is deleted, so a reader that reads the normal records first never misses it.
 */
import { hasCode } from "../../base/errors.ts";
import { decodeJson, encodeJson, type Storage } from "../../storage/index.ts";
import {
  type AgentRevision,
  blobsOfRevision,
  memoryKeyOf,
  readRevision,
  RETIRED_PREFIX,
  retiredKey,
  type RevisionRecord,
  writeRevision,
} from "../../actors/agent/index.ts";

interface Retired {
  readonly agent: string;
  readonly code: string;
  readonly blobs: readonly string[];
  /** Size of the blobs that no other revision had when this one was retired. */
  readonly bytes: number;
}

/** Returns the same key for all revisions of an agent that have the same code. An actor's replay may read any of them. */
export function codeOf(revision: AgentRevision): string {
  return `${revision.agent} ${memoryKeyOf(revision)}`;
}

export class RetiredRevisions {
  readonly #storage: Pick<Storage, "records" | "blobs">;
  #retired = new Map<number, Retired>();

  constructor(storage: Pick<Storage, "records" | "blobs">) {
    this.#storage = storage;
  }

  get size(): number {
    return this.#retired.size;
  }

  get ids(): number[] {
    return [...this.#retired.keys()];
  }

  get blobs(): string[] {
    return [...this.#retired.values()].flatMap(({ blobs }) => blobs);
  }

  agentOf(id: number): string | undefined {
    return this.#retired.get(id)?.agent;
  }

  bytesOf(id: number): number {
    return this.#retired.get(id)?.bytes ?? 0;
  }

  async refresh(): Promise<void> {
    const records = await this.#storage.records.list(RETIRED_PREFIX);
    this.#retired = new Map(
      records.map(({ value }) => {
        const revision = readRevision(value);
        const { retiredBytes } = decodeJson<{ retiredBytes: number }>(value);
        return [revision.id, summaryOf(revision, retiredBytes)];
      }),
    );
  }

  /** Stores a retired record, unless the storage is full. `shared` has the blobs of other revisions, which don't count towards this revision's size. */
  async add(revision: RevisionRecord, shared: ReadonlySet<string>): Promise<void> {
    const { records, blobs } = this.#storage;
    let retiredBytes = 0;
    for (const sha256 of new Set(blobsOfRevision(revision)).difference(shared)) {
      retiredBytes += (await blobs.get(sha256))?.length ?? 0;
    }
    const value = encodeJson({ ...decodeJson<object>(writeRevision(revision)), retiredBytes });
    try {
      await records.put(retiredKey(revision.id), value, null);
      this.#retired.set(revision.id, summaryOf(revision, retiredBytes));
    } catch (error) {
      if (!hasCode(error, "STORAGE_FULL")) throw error;
    }
  }

  /** Returns the `codeOf` keys of the retired revisions among `ids`. */
  codesOf(ids: readonly number[]): string[] {
    return ids.flatMap((id) => this.#retired.get(id)?.code ?? []);
  }

  /** Deletes the records of all revisions whose `codeOf` key is not in `codes`. The caller deletes the blobs. */
  async keepOnly(codes: ReadonlySet<string>): Promise<void> {
    for (const [id, { code }] of this.#retired) {
      if (codes.has(code)) continue;
      await this.#storage.records.delete(retiredKey(id), null);
      this.#retired.delete(id);
    }
  }
}

function summaryOf(revision: RevisionRecord, bytes: number): Retired {
  return { agent: revision.agent, code: codeOf(revision), blobs: blobsOfRevision(revision), bytes };
}
