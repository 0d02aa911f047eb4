import type { Context } from "caxton";

interface Issue {
  readonly number: number;
  readonly title: string;
  readonly state: string;
  readonly updated_at: string;
}

// Each repository is an actor with its own variables. They survive crashes, and new versions of this file.
const issues = new Map<number, Issue>();

export default {
  async fetch(request: Request, ctx: Context): Promise<Response> {
    if (request.method !== "POST") {
      const open = [...issues.values()].filter(({ state }) => state === "open");
      return Response.json(open.map(({ number, title }) => ({ number, title })));
    }
    // GitHub also sends other events, such as a ping.
    if (request.headers.get("x-github-event") !== "issues") return new Response("ignored\n");
    const { action, issue } = (await request.json()) as { action: string; issue: Issue };
    const { number, title, updated_at } = issue;
    // Deliveries can arrive in any order.
    if (updated_at < (issues.get(number)?.updated_at ?? "")) return new Response("outdated\n");
    const state = action === "deleted" || action === "transferred" ? "gone" : issue.state;
    issues.set(number, { number, title, state, updated_at });
    // Other agents and clients can subscribe to this topic. A repeated delivery does not get here.
    if (action === "opened") ctx.emit("issues.opened", { repository: ctx.key, number, title });
    return new Response("noted\n");
  },
};
