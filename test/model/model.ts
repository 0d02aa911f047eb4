/** Says what each actor of the agent `list` must hold. Plain data, so that a backup of the model is a copy. */

/** The agent keeps its list in a variable and in its key-value state. Reading the latter wakes no actor. */
export const sourceOf = (version: number): string => `
const items = [];
async function add(item, ctx) {
  const isFirstTry = item.startsWith("flaky") && !items.includes("tried " + item);
  items.push(isFirstTry ? "tried " + item : item);
  ctx.state.put("items", JSON.stringify(items));
  if (!isFirstTry) return;
  await ctx.sleep(0);
  throw new Error("version ${version} has failed");
}
export async function onMessage(message, ctx) {
  const item = message.headers["x-item"] ?? message.text;
  if (item !== "") await add(item, ctx);
  if (message.headers["x-item"] === undefined) return items;
  const left = [...items];
  const pull = async (stream) => {
    await ctx.sleep(0);
    if (left.length === 0) stream.close();
    else stream.enqueue(new TextEncoder().encode(left.splice(0, 10).join("\\n") + "\\n"));
  };
  return new Response(new ReadableStream({ pull }));
}
export async function onSocketMessage(socket, message, ctx) {
  await add(message.text, ctx);
}`;

export interface ModelActor {
  items: string[];
  /** Version of the actor's newest turn. */
  version: number;
  /** The list from before the actor's first message on version `by`, when it ran version `from`. */
  point?: { items: string[]; from: number; by: number } | undefined;
  /** The list after some of the actor's turns, oldest first. */
  past: { turn: number; items: string[] }[];
}

export interface Item {
  readonly key: string;
  readonly item: string;
}

export interface Model {
  actors: Map<string, ModelActor>;
  /** Oldest first. */
  deadLetters: Item[];
  /** Accepted messages that wait for the end of a suspension. */
  waiting: Item[];
  isSuspended: boolean;
  stable: number;
  canary?: number | undefined;
  /** The version to which a rollback goes. It equals `stable` after one. */
  previous: number;
}

export function newModel(): Model {
  return {
    actors: new Map(),
    deadLetters: [],
    waiting: [],
    isSuspended: false,
    stable: 1,
    previous: 1,
  };
}

export function handle(model: Model, { key, item }: Item): void {
  const actor = model.actors.get(key) ?? { items: [], version: 0, past: [] };
  model.actors.set(key, actor);
  const isFirstTry = item.startsWith("flaky") && !actor.items.includes(`tried ${item}`);
  actor.items = [...actor.items, isFirstTry ? `tried ${item}` : item];
  if (isFirstTry) model.deadLetters.push({ key, item });
}

/** Called after an actor has handled messages on this version. `before` is its list before them. */
export function ran(actor: ModelActor, version: number, before: string[]): void {
  if (actor.version !== 0 && version > actor.version) {
    actor.point = { items: before, from: actor.version, by: version };
  }
  actor.version = version;
}

/** Called for a deployment. What was taken back before it can no longer be restored. */
export function deployed(model: Model): void {
  for (const actor of model.actors.values()) {
    if ((actor.point?.by ?? 0) > model.stable) actor.point = undefined;
  }
}

/** Restores the actors that ran a version after the stable one. Returns the keys of those that have no earlier state. */
export function restore(model: Model): string[] {
  return [...model.actors].flatMap(([key, actor]) => {
    const { point, version } = actor;
    if (point === undefined || point.from > model.stable || point.by <= model.stable) {
      return version > model.stable ? key : [];
    }
    Object.assign(actor, { items: point.items, version: point.from, point: undefined });
    return [];
  });
}
