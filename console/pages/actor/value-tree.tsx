/** Shows JSON values as a tree, and marks what differs from their earlier values. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { many } from "../../ui/format.ts";

const MEMBERS_STEP = 50;
/** Shorter lists and objects take one line. */
const LINE_LENGTH_MAX = 60;

type MemberMap = ReadonlyMap<string, unknown>;

const textOf = (value: unknown): string => (value === undefined ? "" : JSON.stringify(value));

function membersOf(value: unknown): MemberMap | undefined {
  const isNested = typeof value === "object" && value !== null && !textOf(value).match(/^[-\d]/);
  return isNested ? new Map(Object.entries(value)) : undefined;
}

/** Shows the first members and the first changed ones. */
export function Members({
  before,
  after,
}: {
  readonly before: MemberMap;
  readonly after: MemberMap;
}): VNode | null {
  const [max, setMax] = useState(MEMBERS_STEP);
  const names = [...new Set([...after.keys(), ...before.keys()])];
  if (names.length === 0) return null;
  const changed = new Set(
    names.filter((name) => textOf(before.get(name)) !== textOf(after.get(name))).slice(0, max),
  );
  const shown = names.filter((name, at) => at < max || changed.has(name));
  return (
    <ul class="tree">
      {shown.map((name) => (
        <Member key={name} name={name} before={before.get(name)} after={after.get(name)} />
      ))}
      {shown.length < names.length && (
        <li>
          <button type="button" class="plain" onClick={() => setMax(4 * max)}>
            Show more of {names.length - shown.length} others
          </button>
        </li>
      )}
    </ul>
  );
}

function Member({
  name,
  before,
  after,
}: {
  readonly name: string;
  readonly before: unknown;
  readonly after: unknown;
}): VNode {
  const [then, now] = [textOf(before), textOf(after)];
  const isChanged = then !== now;
  const [isOpen, setOpen] = useState(isChanged);
  useEffect(() => {
    if (isChanged) setOpen(true);
  }, [isChanged]);
  const [members, earlier] = [
    membersOf(after),
    before === undefined ? new Map() : membersOf(before),
  ];
  const label = <span class="key">{name}</span>;
  if (
    members === undefined ||
    earlier === undefined ||
    Math.max(then.length, now.length) <= LINE_LENGTH_MAX
  ) {
    return (
      <li class={isChanged ? "changed" : ""}>
        {label} {isChanged && then && <del>{then}</del>} {isChanged && now ? <ins>{now}</ins> : now}
      </li>
    );
  }
  return (
    <li>
      <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>
          {label}{" "}
          <span class="quiet">{many(members.size, Array.isArray(after) ? "item" : "field")}</span>{" "}
          {isChanged && <span class="badge warn">changed</span>}
        </summary>
        {isOpen && <Members before={earlier} after={members} />}
      </details>
    </li>
  );
}
