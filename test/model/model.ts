/** Says what each actor of the agent `list` must hold. Plain data, so that a backup of the model is a copy. */

export interface ModelActor {
  items: string[];
  /** The list before the messages of the present operation. Undefined if the actor has got none. */
  before?: string[] | undefined;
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
  readonly isOfSocket?: true;
}

export interface Model {
  actors: Map<string, ModelActor>;
  /** Oldest first. */
  deadLetters: (Item & { wasListed?: true })[];
  /** Accepted messages that wait for the end of a suspension. */
  waiting: Item[];
  isSuspended: boolean;
  stable: number;
  canary?: number | undefined;
  /** The version to which a rollback goes. It equals `stable` after one. Undefined until the second deployment. */
  previous?: number | undefined;
  hasQuota: boolean;
}

export function newModel(): Model {
  return {
    actors: new Map(),
    deadLetters: [],
    waiting: [],
    isSuspended: false,
    stable: 1,
    hasQuota: false,
  };
}

export function actorOf(model: Model, key: string): ModelActor {
  const actor = model.actors.get(key) ?? { items: [], version: 0, past: [] };
  model.actors.set(key, actor);
  return actor;
}

/** Accepts a message, and handles it unless the agent is suspended. */
export function accept(model: Model, message: Item): void {
  const { key, item } = message;
  if (model.isSuspended) return void model.waiting.push(message);
  const actor = actorOf(model, key);
  actor.before ??= actor.items;
  const isFirstTry = item.startsWith("flaky") && !actor.items.includes(`tried ${item}`);
  actor.items = [...actor.items, isFirstTry ? `tried ${item}` : item];
  if (isFirstTry) model.deadLetters.push(message);
  const [next, rest] = item.split(":");
  if (rest !== undefined) accept(model, { key: next!, item: rest });
}

/** Called after an actor has had turns on this version. */
export function ran(actor: ModelActor, version: number): void {
  if (actor.version !== 0 && version > actor.version) {
    actor.point = { items: actor.before ?? actor.items, from: actor.version, by: version };
  }
  actor.version = version;
  actor.before = undefined;
}

/** Called for a deployment. What was taken back before it can no longer be restored. */
export function deployed(model: Model): void {
  for (const actor of model.actors.values()) {
    if ((actor.point?.by ?? 0) > model.stable) actor.point = undefined;
  }
}

/** Restores the actors that ran a version after the stable one. Returns their keys, and the keys of those without an earlier state. */
export function restoreActors(model: Model): { restored: string[]; unrestored: string[] } {
  const keys = { restored: [] as string[], unrestored: [] as string[] };
  for (const [key, actor] of model.actors) {
    const { point, version } = actor;
    if (point !== undefined && point.from <= model.stable && point.by > model.stable) {
      Object.assign(actor, { items: point.items, version: point.from, point: undefined });
      keys.restored.push(key);
    } else if (version > model.stable) keys.unrestored.push(key);
  }
  return keys;
}
