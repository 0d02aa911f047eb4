/** Says to which namespace's share of the inspector a job counts. */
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
  excerpts: () => SERVER,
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
