/** The part of a checkpoint about sleeping actors. docs/internals/storage-format.md has the format. */
import type { AgentRevision } from "../../agent/agent-revision.ts";
import type { BinaryReader, BinaryWriter } from "../../message/binary.ts";
import type { AgentShare } from "../state/agent-share.ts";
import { AgentSleepers, type Cohort, type Deployment, TOTALS } from "../state/agent-sleepers.ts";
import type { PartitionState } from "../state/partition-state.ts";
import { addTotals, type Sleepers } from "../state/sleepers.ts";

/** `agents` must be in the order in which the checkpoint lists them. `revision` writes a reference to a revision. */
export function writeSleepers(
  writer: BinaryWriter,
  { index, newestSeq, lastAgentNumber, erased }: Sleepers,
  agents: readonly AgentShare[],
  revision: (of: { readonly revision: AgentRevision }) => void,
): void {
  writer.f64(newestSeq);
  writer.u32(lastAgentNumber);
  writer.list(erased.hashes, (hash) => writer.u32(hash));
  writer.f64(erased.unlisted);
  writer.list(index.deleted, (key) => writer.latin1(key));
  writer.list(index.runs, (run) => {
    writer.list(run, ({ pack, footerOffset, entries, firstKey, lastKey }) => {
      for (const number of [pack.number, footerOffset, entries]) writer.u32(number);
      writer.latin1(firstKey);
      writer.latin1(lastKey);
    });
  });
  for (const { sleepers, flags } of agents) {
    writer.option(sleepers, (some) => {
      writer.u32(some.number);
      writer.list(some.deployments, (each) => {
        revision(each);
        writer.option(each.canary, (canary) => {
          revision(canary);
          writer.f64(canary.percent);
        });
        writer.option(each.restoreAtMs, (atMs) => writer.f64(atMs));
        writer.u8(Number(each.resetsMemory));
      });
      writer.u32(some.firstDeployment);
      writer.f64(some.nextDueMs);
      for (const name of TOTALS) writer.f64(some.totals[name]);
      writer.list(some.packBytes, (pair) => pair.forEach((number) => writer.u32(number)));
      writer.u32(some.lastTestNumber);
      for (const test of flags?.tests ?? []) writer.u32(some.testNumbers.get(test) ?? 0);
      writer.list(some.cohorts.values(), (cohort) => writeCohort(writer, cohort, revision));
    });
  }
}

function writeCohort(
  writer: BinaryWriter,
  cohort: Cohort,
  revision: Parameters<typeof writeSleepers>[3],
): void {
  const { id, deployment, flags, actors, handlers, pointUntilMs, percents } = cohort;
  for (const number of [id, deployment, flags]) writer.u32(number);
  for (const number of [actors, handlers, pointUntilMs, ...percents]) writer.f64(number);
  revision(cohort);
  writer.option(cohort.pin, (pin) => {
    revision(pin);
    writer.u8(Number(pin.isByManifest));
  });
  writer.option(cohort.point, (point) => {
    revision(point);
    writer.u32(point.replacedBy);
  });
  writer.list(cohort.examples, (address) => writer.latin1(address));
}

/** Called when the packs, and the agents with their flags, are read. `revision` reads a reference to a revision. */
export function readSleepers(
  reader: BinaryReader,
  state: PartitionState,
  agents: readonly AgentShare[],
  revision: () => AgentRevision,
): void {
  const { sleepers: all, images } = state;
  all.newestSeq = reader.f64();
  all.lastAgentNumber = reader.u32();
  all.erased.hashes = reader.list(() => reader.u32());
  all.erased.unlisted = reader.f64();
  reader.list(() => all.index.deleted.add(reader.latin1()));
  all.index.runs = reader.list(() =>
    reader.list(() => ({
      pack: images.byNumber(reader.u32()),
      footerOffset: reader.u32(),
      entries: reader.u32(),
      firstKey: reader.latin1(),
      lastKey: reader.latin1(),
    })),
  );
  const readDeployment = (): Deployment => ({
    revision: revision(),
    canary: reader.option(() => ({ revision: revision(), percent: reader.f64() })),
    restoreAtMs: reader.option(() => reader.f64()),
    resetsMemory: reader.u8() === 1,
  });
  for (const share of agents) {
    share.sleepers = reader.option(() => {
      const sleepers = new AgentSleepers(reader.u32(), reader.list(readDeployment));
      sleepers.firstDeployment = reader.u32();
      sleepers.nextDueMs = reader.f64();
      for (const name of TOTALS) sleepers.totals[name] = reader.f64();
      reader.list(() => sleepers.packBytes.set(reader.u32(), reader.u32()));
      sleepers.lastTestNumber = reader.u32();
      for (const test of share.flags?.tests ?? []) {
        const number = reader.u32();
        if (number > 0) sleepers.testNumbers.set(test, number);
      }
      reader.list(
        () => (sleepers.count += sleepers.addCohort(readCohort(reader, revision)).actors),
      );
      all.count += sleepers.count;
      addTotals(state, share, sleepers.totals, 1);
      return sleepers;
    });
  }
}

function readCohort(reader: BinaryReader, revision: () => AgentRevision): Cohort {
  return {
    id: reader.u32(),
    deployment: reader.u32(),
    flags: reader.u32(),
    actors: reader.f64(),
    handlers: reader.f64(),
    pointUntilMs: reader.f64(),
    percents: [reader.f64(), reader.f64()],
    revision: revision(),
    pin: reader.option(() => ({ revision: revision(), isByManifest: reader.u8() === 1 })),
    point: reader.option(() => ({ revision: revision(), replacedBy: reader.u32() })),
    examples: reader.list(() => reader.latin1()),
  };
}
