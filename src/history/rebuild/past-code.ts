/** The revisions and modules with which past turns run. Loads them from the source when they are first needed. */
import { CaxtonError } from "../../base/errors.ts";
import { type RevisionRecord, templateKeyOf } from "../../actors/agent/index.ts";
import { type LoadedModule, ModuleCache } from "../../actors/wasm/index.ts";
import type { PastSource } from "./source.ts";

class RevisionNotFetched extends Error {
  readonly id: number;

  constructor(id: number) {
    super(`revision ${id} was not fetched`);
    this.id = id;
  }
}

/** Returns the error for data that was deleted after the source listed it. */
export function noLongerKept(what: string): CaxtonError {
  return new CaxtonError("HISTORY_UNAVAILABLE", `${what} is no longer kept.`);
}

export class PastCode {
  readonly #source: PastSource;
  readonly #revisions = new Map<number, RevisionRecord>();
  readonly modules: ModuleCache;

  constructor(source: PastSource) {
    this.#source = source;
    this.modules = new ModuleCache(async (sha256) => {
      const content = await source.blobs.get(sha256);
      if (content === undefined) throw noLongerKept("The code of a version");
      return content;
    });
  }

  /** Returns a revision for which `fetch` has resolved. */
  readonly revision = (id: number): RevisionRecord => {
    const revision = this.#revisions.get(id);
    if (revision === undefined) throw new RevisionNotFetched(id);
    return revision;
  };

  findLoaded(id: number): RevisionRecord | undefined {
    const revision = this.#revisions.get(id);
    return revision && this.modules.all.has(templateKeyOf(revision)) ? revision : undefined;
  }

  async fetch(id: number): Promise<RevisionRecord> {
    const revision = this.#revisions.get(id) ?? (await this.#source.revision(id));
    if (revision === undefined) throw noLongerKept(`Revision ${id}`);
    this.#revisions.set(id, revision);
    return revision;
  }

  async load(id: number): Promise<LoadedModule> {
    return this.modules.load(await this.fetch(id));
  }

  /** Retries `work` until every revision that it asks for is fetched. `work` must start from scratch each time. */
  async withRevisions<T>(work: () => T): Promise<T> {
    for (;;) {
      try {
        return work();
      } catch (thrown) {
        if (!(thrown instanceof RevisionNotFetched)) throw thrown;
        await this.fetch(thrown.id);
      }
    }
  }
}
