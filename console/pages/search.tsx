/** One field for addresses, agents, and the ids of messages, conversations and traces. */
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { ListActorsResponse } from "../../src/gen/caxton/v1/actor.ts";
import type { GetActivityResponse } from "../../src/gen/caxton/v1/agent.ts";
import { call, readActor } from "../api/client.ts";
import { asApiError } from "../api/http.ts";
import { useLoad } from "../api/load.ts";
import { type Activity, fullName } from "../api/rates.ts";
import { PageHead } from "../ui/parts.tsx";
import { actorHref, agentHref, href, replaceView, route } from "../ui/route.ts";
import { Loaded } from "../ui/states.tsx";

/** A search for a key alone asks each agent. */
const KEY_AGENTS_MAX = 50;

export function SearchField(): VNode {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const pressed = (event: KeyboardEvent): void => {
      if (event.key !== "/" || (event.target as Element).matches("input, textarea, select")) return;
      event.preventDefault();
      field.current!.select();
      field.current!.focus();
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    location.hash = href(["search"], { q: field.current!.value.trim() });
  };
  return (
    <form role="search" onSubmit={submit}>
      <input
        ref={field}
        type="search"
        required
        aria-label="Search"
        aria-keyshortcuts="/"
        placeholder="Address, message id or trace id  ( / )"
      />
    </form>
  );
}

export function SearchPage(): VNode {
  const text = route.value.query["q"] ?? "";
  const found = useLoad([text], (signal) => linkOf(text, signal));
  useEffect(() => {
    if (found.data !== undefined && !found.isStale) replaceView(found.data);
  }, [found.data]);
  return (
    <>
      <PageHead title="Search" />
      <Loaded load={found} what="Searching">
        {() => null}
      </Loaded>
    </>
  );
}

/** Returns the address of the actor with this key, if exactly one of the first agents has it. */
async function soleOwner(
  key: string,
  agents: Activity["agents"],
  signal: AbortSignal,
): Promise<string | undefined> {
  const addresses = await Promise.all(
    agents.slice(0, KEY_AGENTS_MAX).map(async ({ namespace, name: agent }) => {
      const query = { namespace, agent, keyPrefix: key, sorted: true, pageSize: 1 };
      const found = await call<ListActorsResponse>("actors", { query, signal });
      return found.actors.filter(({ address }) => address === `${namespace}/${agent}/${key}`);
    }),
  );
  const [first, second] = addresses.flat();
  return second === undefined ? first?.address : undefined;
}

/** A name without a namespace is that of the default namespace, or of the only one that has such an agent. */
async function linkOf(text: string, signal: AbortSignal): Promise<string> {
  if (text === "") return href([]);
  const { agents } = await call<GetActivityResponse>("activity", { signal });
  const begins = (name: string): boolean => `${text}/`.startsWith(`${name}/`);
  const full = agents.find((agent) => begins(fullName(agent)));
  const named = agents.filter(({ name }) => begins(name));
  const agent =
    full ?? named.find(({ namespace }) => namespace === "default" || named.length === 1);
  if (agent === undefined) {
    if (named.length > 0 || agents.some(({ namespace }) => namespace === text))
      return href(["agents"], { name: text.split("/")[0] });
    // The list lacks agents of which the user may view only some keys.
    const exists = () => readActor(text, signal).then(Boolean, () => false);
    if (text.split("/").length > 2 && (await exists())) return actorHref(text);
    const owner = await soleOwner(
      text,
      agents.filter(({ actors }) => actors > 0),
      signal,
    );
    if (owner !== undefined) return actorHref(owner);
    return href(["traces", /^00-([0-9a-f]{32})-[0-9a-f]{16}-\w\w$/.exec(text)?.[1] ?? text]);
  }
  const key = text.slice((full ? fullName(agent) : agent.name).length + 1);
  if (key === "") return agentHref(fullName(agent));
  const address = `${fullName(agent)}/${key}`;
  try {
    await readActor(address, signal);
    return actorHref(address);
  } catch (error) {
    if (asApiError(error).code !== "ACTOR_NOT_FOUND") throw error;
    return href(["agents", agent.namespace, agent.name, "actors"], { key });
  }
}
