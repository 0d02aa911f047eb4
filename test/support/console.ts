/** The pages of the console, for its tests and its benchmark. */
import type { Page } from "playwright-core";

/** Returns the fragments of all pages, by names. `agent` has the actor with this key. */
export function consolePages(agent: string, key: string, messageId: string) {
  const actor = `actors/${agent}/${encodeURIComponent(key)}`;
  return {
    overview: "",
    attention: "attention",
    agents: "agents",
    agent: `agents/${agent}`,
    actors: `agents/${agent}/actors`,
    flags: `agents/${agent}/flags`,
    schedules: `agents/${agent}/schedules`,
    agent_log: `agents/${agent}/log`,
    actor,
    actor_log: `${actor}/log`,
    trace: `traces/${encodeURIComponent(messageId)}`,
    queues: "queues",
    queue: `queues/${agent.split("/")[0]!}/invoices`,
    nodes: "cluster",
    supervisors: "cluster/supervisors",
    backups: "cluster/backups",
    quotas: "cluster/quotas",
    audit: "cluster/audit",
  };
}

/** Matches when the page has its heading, and no part of it loads. */
export const SETTLED = 'main:has(h1):not(:has([aria-busy="true"]))';

export async function settled(page: Page): Promise<void> {
  await page.locator(SETTLED).waitFor();
}
