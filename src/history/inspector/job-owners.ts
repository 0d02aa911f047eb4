/** Maps each job to its owner: the namespace that the job counts against. Namespaces share the limit on concurrent history jobs. */
import { namespaceOf } from "../../actors/message/index.ts";
import type { HISTORY_JOBS, JobName, JobRequest } from "./jobs.ts";

/** Owner of the jobs that concern several namespaces. */
const SERVER = "*";

const ofActor = ({ address }: { readonly address: string }): string => namespaceOf(address);

function commonNamespace(addresses: readonly string[]): string {
  const [first = SERVER, other] = new Set(
    addresses.filter((address) => address.includes("/")).map(namespaceOf),
  );
  return other === undefined ? first : SERVER;
}

type Owners = { readonly [N in JobName]?: (request: JobRequest<N>) => string };

/** Every job in HISTORY_JOBS must have an entry. Jobs that higher layers add have none, and count against the whole server. */
const OWNERS: Owners = {
  verify: () => SERVER,
  excerpts: () => SERVER,
  survey: () => SERVER,
  split: () => SERVER,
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
} satisfies Required<Pick<Owners, keyof typeof HISTORY_JOBS>>;

export function ownerOf<N extends JobName>(name: N, request: JobRequest<N>): string {
  return OWNERS[name]?.(request) ?? SERVER;
}
