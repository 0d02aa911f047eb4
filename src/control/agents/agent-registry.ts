/**
 * Stores the deployed agents and their revisions as records, and their modules as blobs.
 *
 * 1. A revision never changes, and its id is never reused, because turns in the log reference it by that id.
 * 2. An agent's record is changed by compare-and-set, and only after everything that the new record references is durable.
 * 3. In a cluster, a revision has a marker record while its deployment is in flight. Otherwise another node could delete it as unused
 *    before the agent's record references it.
 * 4. All revisions are in memory, but only the modules of the current (stable and canary) ones always are.
 */
import { invariant } from "../../base/assert.ts";
import { maxOf } from "../../base/collections/long-lists.ts";
import { CaxtonError, hasCode } from "../../base/errors.ts";
import { hasAgentsOutside } from "../../base/reserved-share.ts";
import type { Storage } from "../../storage/index.ts";
import {
  AGENT_PREFIX,
  type AgentRecord,
  type AgentRevision,
  blobsOfRevision,
  DEPLOYING_PREFIX,
  fullName,
  NEWEST_ID_KEY,
  readAgent,
  readRevision,
  REVISION_PREFIX,
  revisionKey,
  type RevisionRecord,
  revisionsOf,
  revisionsOnTheWay,
  templateKeyOf,
  writeAgent,
  writeRevision,
} from "../../actors/agent/index.ts";
import { referencesOfHistory } from "../../actors/log/index.ts";
import type { Control } from "../../actors/partition/index.ts";
import { isSuperseded } from "./agent-entries.ts";
import { type LoadedModule, ModuleCache } from "../../actors/wasm/index.ts";
import { codeOf, RetiredRevisions } from "./retired-revisions.ts";
import { type NewVersion, templateKeyOfCode } from "../../compile/index.ts";

interface StoredAgent {
  readonly value: AgentRecord;
  /** The storage's version number of the record, for compare-and-set. Unrelated to agent revisions. */
  readonly revision: number;
}

export class AgentRegistry {
  private readonly storage: Storage;
  private readonly agents = new Map<string, StoredAgent>();
  private readonly revisions = new Map<number, RevisionRecord>();
  private readonly modules = new ModuleCache((sha256) => this.blob(sha256));
  private removals = 0;
  /** Ids of the revisions whose records the last call of `forgetDeleted` has not found. */
  private unlisted: ReadonlySet<number> = new Set();

  readonly isShared: boolean;
  readonly retired: RetiredRevisions;
  /** Called when storing a blob has failed because the storage is full, before the retry. */
  makeSpace = (): Promise<void> => Promise.resolve();

  /** `isShared` is true in a cluster, where other nodes change the records too. */
  constructor(storage: Storage, isShared = false) {
    this.isShared = isShared;
    this.storage = storage;
    this.retired = new RetiredRevisions(storage);
  }

  /**
   * Reads all records. Called when the node starts, and again when another node may have changed the records. Returns
   * the revisions that this registry did not have yet.
   */
  async refresh(): Promise<AgentRevision[]> {
    const known = new Map(this.agents);
    const { removals } = this;
    const agents = await this.storage.records.list(AGENT_PREFIX);
    const added: RevisionRecord[] = [];
    for (const { value } of await this.storage.records.list(REVISION_PREFIX)) {
      const record = readRevision(value);
      if (!this.revisions.has(record.id)) added.push(record);
    }
    const changed = agents.filter(
      ({ key, revision }) => revision !== known.get(key.slice(AGENT_PREFIX.length))?.revision,
    );
    await this.loadCurrent(
      changed.map(({ value }) => readAgent(value)),
      added,
    );
    // Starts again if this node has deleted an agent meanwhile, because the list that was read may still include that agent.
    if (this.removals !== removals) return this.refresh();
    for (const record of added) this.revisions.set(record.id, record);
    for (const { key, value, revision } of agents) {
      const name = key.slice(AGENT_PREFIX.length);
      known.delete(name);
      // Keeps the cached record if this node has written it since the list was read. Also keeps it if it is unchanged, because callers detect changes by
      // comparing object identity.
      if (revision <= (this.agents.get(name)?.revision ?? 0)) continue;
      this.agents.set(name, { value: readAgent(value), revision });
    }
    for (const [name, held] of known) if (this.agents.get(name) === held) this.agents.delete(name);
    return added;
  }

  /** Loads the modules of the agents' current revisions, which may be among `added`. Skips a revision that another node has deleted meanwhile. */
  private async loadCurrent(
    agents: readonly AgentRecord[],
    added: readonly RevisionRecord[] = [],
  ): Promise<void> {
    for (const id of agents.flatMap(currentRevisionsOf)) {
      const record = this.revisions.get(id) ?? added.find((one) => one.id === id);
      try {
        if (record !== undefined) await this.modules.load(record);
      } catch (error) {
        if ((await this.storage.records.get(revisionKey(id))) !== undefined) throw error;
      }
    }
  }

  /**
   * Forgets the revisions that other nodes have deleted. Called regularly in a cluster. Forgets a revision only at the second call that does not find it,
   * so that work that began before the deletion can end. Returns false if no revision was forgotten.
   */
  async forgetDeleted(): Promise<boolean> {
    const known = [...this.revisions.keys()];
    const listed = new Set(
      (await this.storage.records.list(REVISION_PREFIX)).map(({ key }) => key),
    );
    const unlisted = new Set(known.filter((id) => !listed.has(revisionKey(id))));
    const deleted = unlisted
      .intersection(this.unlisted)
      .difference(new Set(this.all().flatMap(revisionsOf)));
    this.unlisted = unlisted;
    if (deleted.size === 0) return false;
    // The other node may have retired these revisions, and the retention of history must still see them.
    await this.retired.refresh();
    for (const id of deleted) this.revisions.delete(id);
    this.modules.keepOnly(this.allRevisions());
    return true;
  }

  async blob(sha256: string): Promise<Uint8Array> {
    const bytes = await this.storage.blobs.get(sha256);
    if (bytes === undefined) {
      throw new CaxtonError("STORAGE_CORRUPT", `The blob ${sha256} of an agent is missing.`);
    }
    return bytes;
  }

  all(): AgentRecord[] {
    return [...this.agents.values()].map(({ value }) => value);
  }

  hasAgentsOutside(namespace: string): boolean {
    const records = this.agents.values().map(({ value }) => value);
    return hasAgentsOutside(records, [namespace]);
  }

  /** A string that changes with every write of an agent's record, even one that restores an earlier value. */
  get fingerprint(): string {
    return [...this.agents].map(([name, { revision }]) => `${name} ${revision}`).join();
  }

  find(namespace: string, name: string): AgentRecord | undefined {
    return this.named(`${namespace}/${name}`);
  }

  named(agent: string): AgentRecord | undefined {
    return this.agents.get(agent)?.value;
  }

  get(namespace: string, name: string): AgentRecord {
    const record = this.find(namespace, name);
    if (record === undefined) {
      throw new CaxtonError("AGENT_NOT_FOUND", `No agent ${namespace}/${name} is deployed.`);
    }
    return record;
  }

  /** Throws AGENT_CONFLICT if the agent's record has changed again since `control` was derived from it. */
  checkChange(agent: string, control: Control): void {
    if (isSuperseded(control, this.agents.get(agent)?.value)) throw conflict(agent);
  }

  revision(id: number): RevisionRecord {
    const revision = this.revisions.get(id);
    invariant(revision !== undefined, `revision ${String(id)} exists`);
    return revision;
  }

  /** Returns undefined for a deleted revision. */
  findRevision(id: number): RevisionRecord | undefined {
    return this.revisions.get(id);
  }

  allRevisions(): RevisionRecord[] {
    return [...this.revisions.values()];
  }

  private currentRevisions(): RevisionRecord[] {
    return this.all()
      .flatMap(currentRevisionsOf)
      .flatMap((id) => this.revisions.get(id) ?? []);
  }

  /** Returns the modules of the current revisions, by the result of `templateKeyOf`. */
  currentModules(): ReadonlyMap<string, LoadedModule> {
    const keys = new Set(this.currentRevisions().map(templateKeyOf));
    return new Map(this.modules.all.entries().filter(([key]) => keys.has(key)));
  }

  /** Rejects with STORAGE_CORRUPT if a blob of the module is missing or damaged. */
  loadModule(revision: RevisionRecord): Promise<LoadedModule> {
    return this.modules.load(revision);
  }

  /** Drops the modules that are not current, and were not asked for since the last call. Returns false if none was dropped. */
  releaseModules(): boolean {
    return this.modules.releaseUnused(this.currentRevisions());
  }

  /**
   * Returns the ids of the revisions whose deployment has ended. The caller must refresh the agents before calling `removeUnused`: another
   * node may just have finished a deployment, and its revision would look unused in this node's old copy of the agent's record.
   */
  async settledRevisions(): Promise<Set<number>> {
    const known = this.allRevisions();
    const deploying = new Set(
      (await this.storage.records.list(DEPLOYING_PREFIX)).map(({ key }) => key),
    );
    // Ignores a deployment's marker once the agent's record lists that revision or a later one: the deployment has then succeeded, or can only fail.
    const isSettled = ({ id, agent }: AgentRevision): boolean => {
      if (!this.isShared || !deploying.has(DEPLOYING_PREFIX + id)) return true;
      const record = this.agents.get(agent)?.value;
      return record !== undefined && id <= maxOf(revisionsOf(record));
    };
    return new Set(known.filter(isSettled).map(({ id }) => id));
  }

  /**
   * Deletes the revisions in `settled` (see `settledRevisions`) that no agent lists and no partition needs, and their modules. `referenced`
   * has the ids that a recovery of the partitions would read. Revisions that only retained history needs are moved to `retired`, and a
   * later call deletes them. Returns false if no revision was removed.
   *
   * A needed revision also protects the agent's other revisions with the same code, because the replay of an actor may read them.
   */
  async removeUnused(
    settled: ReadonlySet<number>,
    referenced: readonly number[],
  ): Promise<boolean> {
    const used = [...referenced, ...this.all().flatMap(revisionsOf)];
    const waypoints = this.waypointsFor(used).filter((id) => this.revisions.has(id));
    const needed = new Set([...used, ...waypoints].map((id) => codeOf(this.revision(id))));
    // Keeps the newest revision: nodes of earlier releases derive the next id from the highest stored id, and would otherwise reuse an id.
    const newest = maxOf(this.revisions.keys(), 0);
    const unused = this.allRevisions().filter(
      (e) => settled.has(e.id) && e.id !== newest && !needed.has(codeOf(e)),
    );
    await this.retired.refresh();
    if (unused.length + this.retired.size === 0) return false;
    const blobs = new Set(this.blobs());
    await this.retire(unused);
    for (const { id } of unused) {
      await this.storage.records.delete(revisionKey(id), null);
      this.revisions.delete(id);
      await this.endDeployment(id);
    }
    this.modules.keepOnly(this.allRevisions());
    for (const sha256 of this.blobs()) blobs.delete(sha256);
    // In a cluster, leaves the blobs to BlobSweep: another node may have stored the same blob for its next revision.
    for (const sha256 of this.isShared ? [] : blobs) await this.storage.blobs.delete(sha256);
    return unused.length > 0;
  }

  /** Returns the intermediate revisions that actors on the revisions `ids` must be upgraded through to reach any version in their agent's record. */
  private waypointsFor(ids: readonly number[], retired: readonly number[] = []): number[] {
    const agentOf = (id: number): string | undefined =>
      this.revisions.get(id)?.agent ?? this.retired.agentOf(id);
    const byAgent = Map.groupBy(ids, agentOf);
    const ofAgents = Map.groupBy(new Set([...this.revisions.keys(), ...retired]), agentOf);
    return this.all().flatMap((record) => {
      const from = [...new Set(byAgent.get(fullName(record)))];
      const all = ofAgents.get(fullName(record)) ?? [];
      return revisionsOf(record).flatMap((id) => revisionsOnTheWay(from, this.revision(id), all));
    });
  }

  /** Adds those `unused` revisions to `retired` that retained history still needs. Deletes the retired revisions that history no longer needs. */
  private async retire(unused: readonly RevisionRecord[]): Promise<void> {
    const { revisions: ofHistory } = await referencesOfHistory(this.storage);
    const ids = [...ofHistory, ...this.waypointsFor(ofHistory, this.retired.ids)];
    const loaded = ids.flatMap((id) => this.revisions.get(id) ?? []);
    const codes = new Set([...loaded.map(codeOf), ...this.retired.codesOf(ids)]);
    const staying = this.allRevisions().filter((e) => !unused.includes(e));
    const blobs = new Set(staying.flatMap(blobsOfRevision));
    for (const e of unused) if (codes.has(codeOf(e))) await this.retired.add(e, blobs);
    await this.retired.keepOnly(codes);
  }

  /** Whether `removeUnused` may find work: some revision, other than the newest, is not listed by any agent. */
  get hasReplaced(): boolean {
    const used = new Set(this.all().flatMap(revisionsOf));
    used.add(maxOf(this.revisions.keys(), 0));
    return this.revisions.size + this.retired.size > used.size;
  }

  blobs(): string[] {
    return [...this.allRevisions().flatMap(blobsOfRevision), ...this.retired.blobs];
  }

  isDurable(name: string): boolean {
    const agent = this.named(name);
    return agent !== undefined && this.revision(agent.revision).manifest.durability === "durable";
  }

  ephemeral(): string[] {
    return this.all()
      .filter((a) => this.revision(a.revision).manifest.durability === "ephemeral")
      .map(fullName);
  }

  /** Durably stores a version as a new revision, which the agent does not run yet. `endDeployment` must follow. */
  async addVersion(added: NewVersion): Promise<AgentRevision> {
    const { version, manifest, original, code, lineage, memoryKey, sourceSha256 } = added;
    const { module, guestKind, template, sourceMap, exportsState, importsState, importsTimers } =
      code;
    const originalSha256 = await this.store(original);
    const moduleSha256 = await this.store(module.bytes);
    const templateSha256 = template === undefined ? undefined : await this.store(template);
    const sourceMapSha256 =
      sourceMap === undefined ? undefined : await this.store(Buffer.from(sourceMap));
    const fields: Omit<RevisionRecord, "id"> = {
      agent: `${manifest.namespace}/${manifest.name}`,
      version,
      moduleSha256,
      templateSha256,
      originalSha256,
      library: code.library && {
        sha256: await this.store(code.library),
        templateKey: templateKeyOfCode(code),
      },
      sourceMapSha256,
      guestKind,
      exportsState,
      importsState,
      importsTimers,
      features: code.features,
      migrations: code.migrations,
      plainSha256: code.plainSha256,
      sourceSha256,
      memoryKey,
      lineage,
      waypoints: added.waypoints,
      manifest,
      replayOnly: module.info.replayOnly,
      carriesTrace: true,
      sendsOutside: added.sendsOutside,
      hasHeapUpgrades: added.hasHeapUpgrades,
      keepsHandler: added.keepsHandler,
      globals: module.info.mutableGlobals.map((global) => global.exportName),
    };
    for (;;) {
      const record = { id: await this.reserveId(), ...fields };
      const { records } = this.storage;
      if (this.isShared)
        await records.put(DEPLOYING_PREFIX + record.id, Buffer.from(record.agent), null);
      // Writes only if the id is free: nodes of earlier releases use ids without reserving them.
      const written = await records.put(revisionKey(record.id), writeRevision(record), 0);
      if (written.kind === "written") {
        await this.modules.load(record);
        this.revisions.set(record.id, record);
        return record;
      }
      await this.endDeployment(record.id);
    }
  }

  private async store(content: Uint8Array): Promise<string> {
    try {
      return await this.storage.blobs.put(content);
    } catch (error) {
      if (!hasCode(error, "STORAGE_FULL")) throw error;
      await this.makeSpace();
      return this.storage.blobs.put(content);
    }
  }

  private async reserveId(): Promise<number> {
    const { records } = this.storage;
    for (;;) {
      const held = await records.get(NEWEST_ID_KEY);
      const newest = Number(Buffer.from(held?.value ?? []).toString());
      const id = maxOf(this.revisions.keys(), newest) + 1;
      const written = await records.put(NEWEST_ID_KEY, Buffer.from(`${id}`), held?.revision ?? 0);
      if (written.kind === "written") return id;
    }
  }

  /** Removes the marker that keeps other nodes from deleting a new revision. Called once the agent's record lists the revision, or never will. */
  async endDeployment(revision: number): Promise<void> {
    if (this.isShared) await this.storage.records.delete(DEPLOYING_PREFIX + revision, null);
  }

  /** Writes an agent's record. Throws AGENT_CONFLICT if the stored record has changed since this registry read it. */
  async put(record: AgentRecord): Promise<void> {
    const name = fullName(record);
    const revision = this.agents.get(name)?.revision ?? 0;
    const key = AGENT_PREFIX + name;
    // Loads the modules first, so that a rollback to a damaged version is refused. No node could start with that version as a current one.
    await this.loadCurrent([record]);
    const written = await this.storage.records.put(key, writeAgent(record), revision);
    if (written.kind === "conflict") throw conflict(name);
    this.agents.set(name, { value: record, revision: written.revision });
  }

  async remove(namespace: string, name: string): Promise<void> {
    const full = `${namespace}/${name}`;
    await this.storage.records.delete(AGENT_PREFIX + full, null);
    this.agents.delete(full);
    this.removals++;
  }
}

function currentRevisionsOf({ revision, canary }: AgentRecord): number[] {
  return canary === undefined ? [revision] : [revision, canary.revision];
}

export function conflict(name: string): CaxtonError {
  return new CaxtonError("AGENT_CONFLICT", `${name} was changed by somebody else meanwhile.`);
}
