/** Shows JSON values as a tree, and marks what differs from their earlier values. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { many } from "../../ui/format.ts";
import { kindOf, type MemberMap, membersOf, UNNAMED, valueText } from "./values.ts";

const MEMBERS_STEP = 50;
/** Shorter lists and objects take one line. */
const LINE_LENGTH_MAX = 60;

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
    names
      .filter((name) => valueText(before.get(name)) !== valueText(after.get(name)))
      .slice(0, max),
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
  const [then, now] = [valueText(before), valueText(after)];
  const isChanged = then !== now;
  const [isOpen, setOpen] = useState(isChanged);
  useEffect(() => {
    if (isChanged) setOpen(true);
  }, [isChanged]);
  const [members, earlier] = [
    membersOf(after),
    before === undefined ? new Map() : membersOf(before),
  ];
  const label = !name.startsWith(UNNAMED) && <span class="key">{name}</span>;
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
  const kind = kindOf(after);
  const isList = Array.isArray(after) || kind === "Map" || kind === "Set";
  return (
    <li>
      <details open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>
          {label}{" "}
          <span class="quiet">
            {kind} {many(members.size, isList ? "item" : "field")}
          </span>{" "}
          {isChanged && <span class="badge warn">changed</span>}
        </summary>
        {isOpen && <Members before={earlier} after={members} />}
      </details>
    </li>
  );
}
