/** Shares the inspector between namespaces, so that the long jobs of one team don't keep another from a revert. */
import { namespaceOf } from "../message/address.ts";
import type { JobName, JobRequest } from "./jobs.ts";

/** Owner of the jobs that concern several namespaces. */
const SERVER = "*";

const ofActor = ({ address }: { readonly address: string }): string => namespaceOf(address);

function commonNamespace(addresses: readonly string[]): string {
  const [first = SERVER, other] = new Set(
    addresses.filter((address) => address.includes("/")).map(namespaceOf),
  );
  return other === undefined ? first : SERVER;
}

const OWNERS: { readonly [N in JobName]: (request: JobRequest<N>) => string } = {
  latestCut: () => SERVER,
  verify: () => SERVER,
  steps: ofActor,
  contents: ofActor,
  value: ofActor,
  watch: ofActor,
  record: ofActor,
  copyActor: ofActor,
  takenBack: ofActor,
  replacementTurns: ofActor,
  stateChanges: ofActor,
  search: ({ namespace }) => namespace,
  rehearse: ({ trial }) => namespaceOf(trial.code.revision.agent),
  trace: ({ scopes }) => commonNamespace(scopes.map(({ address }) => address)),
  explain: (events) =>
    commonNamespace(events.filter(({ kind }) => kind === "handled").map((each) => each.receiver)),
};

export function ownerOf<N extends JobName>(name: N, request: JobRequest<N>): string {
  return OWNERS[name](request);
}

/** Counts the running jobs by their owners. */
export class JobShares {
  readonly #owners: string[] = [];

  get size(): number {
    return this.#owners.length;
  }

  /** An owner below its equal share of `jobsMax` gets a job even if others have taken all, up to twice the limit in total. */
  admits(owner: string, jobsMax: number): boolean {
    if (this.size < jobsMax) return true;
    const share = jobsMax / new Set([...this.#owners, owner]).size;
    return this.countOf(owner) < share && this.size < 2 * jobsMax;
  }

  countOf(owner: string): number {
    return this.#owners.filter((each) => each === owner).length;
  }

  add(owner: string): void {
    this.#owners.push(owner);
  }

  remove(owner: string): void {
    this.#owners.splice(this.#owners.indexOf(owner), 1);
  }
}
