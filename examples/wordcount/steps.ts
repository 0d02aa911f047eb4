/** The steps that both demonstrations share: deploy the agents, wait until all words are counted, compare the counts. */
import { setTimeout as sleep } from "node:timers/promises";
import { asset } from "../../src/base/assets.ts";
import type { Api } from "./api.ts";
import { type Counts, countsOfActors, differences, totalOf } from "./counts.ts";
import { many, number, step } from "./screen.ts";

const AGENTS = ["splitter", "counter", "tally"] as const;
/** Addresses of the actors that split the text. Several actors work at the same time. */
export const SPLITTERS = Array.from({ length: 8 }, (_, key) => `default/splitter/${String(key)}`);
const TALLY = "default/tally/default";
/**
 * Pause of the splitters if the text is short. The pause is longer than it takes to kill the node, and shorter than
 * QUIET_MS.
 */
const PAUSE_MS = 4000;
const POLL_MS = 50;
/** Time without a turn after which the run no longer waits for missing words. */
const QUIET_MS = 5000;

/**
 * Deploys the agents. If the text is short, the splitters pause first. Otherwise all words would be counted before the
 * kill.
 */
export async function deploy(api: Api, isShort: boolean): Promise<void> {
  const deploying = step("deploy");
  for (const agent of AGENTS) {
    deploying.update(agent);
    await api.deploy(asset(`examples/wordcount/${agent}`), isShort ? { pauseMs: PAUSE_MS } : {});
  }
  const pause = isShort ? `, with a pause of ${number(PAUSE_MS / 1000)} s: the text is short` : "";
  deploying.done(`${AGENTS.join(" -> ")}${pause}`);
}

/** Waits until the tally has all words and every message is handled. Gives up if no turn has run for QUIET_MS. */
export async function settle(api: Api, words: number): Promise<void> {
  const settling = step("handle");
  let facts = await api.facts();
  let changedAtMs = performance.now();
  const isDone = async (): Promise<boolean> =>
    facts.pending === 0 && (await tallied(api)) === words;
  while (!(await isDone()) && performance.now() - changedAtMs < QUIET_MS) {
    await sleep(POLL_MS);
    const now = await api.facts();
    if (now.handled !== facts.handled || now.pending > 0) changedAtMs = performance.now();
    facts = now;
    settling.update(`${number(facts.handled)} done, ${number(facts.pending)} waiting`);
  }
  settling.done(`${number(facts.handled)} messages handled`);
}

async function tallied(api: Api): Promise<number> {
  const summary = await api.stateText(TALLY, "summary");
  return summary === undefined ? 0 : (JSON.parse(summary) as { total: number }).total;
}

export async function check(
  api: Api,
  expected: Counts,
): Promise<{ counts: Counts; faults: readonly string[] }> {
  const checking = step("check");
  const counts = await countsOfActors(api, (counters) => {
    checking.update(`${number(counters)} of ${many(expected.size, "counter")} read`);
  });
  const faults = differences(counts, expected);
  const total = totalOf(expected);
  const inTally = await tallied(api);
  if (inTally !== total) {
    faults.push(`the tally has ${number(inTally)} words, the text ${number(total)}`);
  }
  const { deadLetters } = await api.facts();
  if (deadLetters > 0) faults.push(`${many(deadLetters, "message")} became dead letters`);
  checking.done(
    faults.length === 0
      ? `${many(counts.size, "word")}, all counts match the text`
      : `${many(faults.length, "difference")} from the text`,
  );
  return { counts, faults };
}
