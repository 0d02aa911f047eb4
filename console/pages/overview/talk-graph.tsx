/** Draws who talks to whom. Each agent stands one column to the right of the first one that sends to it. */
import type { VNode } from "preact";
import { points } from "../../api/live.ts";
import { type Activity, fullName } from "../../api/rates.ts";
import { useStore } from "../../api/store.ts";
import { shortNumber } from "../../ui/format.ts";
import { Card } from "../../ui/parts.tsx";
import { agentHref } from "../../ui/route.ts";
import { Empty } from "../../ui/states.tsx";

const EDGES_MAX = 40;
const NAME_LENGTH_MAX = 22;
const [WIDTH, HEIGHT, COLUMN, ROW, MARGIN] = [170, 34, 290, 76, 40];

interface Edge {
  readonly from: string;
  readonly to: string;
  readonly count: number;
}

type Place = Readonly<Record<"x" | "y", number>>;

/** With `around`, shows only what this agent sends and receives. */
export function TalkGraph({
  agents,
  around,
}: {
  readonly agents: Activity["agents"];
  readonly around?: string;
}): VNode {
  const rates = useStore(points).at(-1)?.rates;
  const all = agents
    .flatMap((agent) =>
      Object.entries(agent.sent).map(([to, count]) => ({ from: fullName(agent), to, count })),
    )
    .filter(({ from, to }) => around === undefined || from === around || to === around);
  const largest = new Set(all.toSorted((a, b) => b.count - a.count).slice(0, EDGES_MAX));
  const edges = all.filter((edge) => largest.has(edge));
  const places = placesOf(edges);
  const extent = (axis: keyof Place): number =>
    [...places.values()].reduce((max, place) => Math.max(max, place[axis]), 0);
  return (
    <Card
      title="Who talks to whom"
      tools={
        all.length > EDGES_MAX && (
          <span class="quiet">
            The {EDGES_MAX} busiest of {all.length} pairs
          </span>
        )
      }
    >
      {edges.length === 0 ? (
        <Empty>No sends or asks between agents since their partitions were opened.</Empty>
      ) : (
        <div class="scroll" role="group" aria-label="Graph" tabIndex={0}>
          <svg class="graph" width={extent("x") + WIDTH + 2} height={extent("y") + HEIGHT + MARGIN}>
            <marker
              id="arrow"
              viewBox="0 0 8 8"
              refX="7"
              refY="4"
              markerWidth="8"
              markerHeight="8"
              markerUnits="userSpaceOnUse"
              orient="auto"
            >
              <path d="M0 0L8 4L0 8z" />
            </marker>
            {edges.map((edge) => (
              <Arrow
                edge={edge}
                from={places.get(edge.from)!}
                to={places.get(edge.to)!}
                rate={rates?.get(edge.from)?.sent[edge.to] ?? 0}
              />
            ))}
            {[...places].map(([name, { x, y }]) => (
              <a href={agentHref(name)} aria-label={name}>
                <rect x={x} y={y} width={WIDTH} height={HEIGHT} rx="8" />
                <text x={x + WIDTH / 2} y={y + HEIGHT / 2 + 4}>
                  {name.length > NAME_LENGTH_MAX ? `…${name.slice(1 - NAME_LENGTH_MAX)}` : name}
                </text>
              </a>
            ))}
          </svg>
        </div>
      )}
    </Card>
  );
}

function placesOf(edges: readonly Edge[]): Map<string, Place> {
  const isCalled = (name: string): number =>
    Number(edges.some(({ from, to }) => to === name && from !== name));
  const senders = edges.map(({ from }) => from).sort((a, b) => isCalled(a) - isCalled(b));
  const [places, heights] = [new Map<string, Place>(), [] as number[]];
  for (const sender of senders) {
    const queue = [{ name: sender, column: 0 }];
    for (const { name, column } of queue) {
      if (places.has(name)) continue;
      heights[column] = (heights[column] ?? -1) + 1;
      places.set(name, { x: 1 + column * COLUMN, y: MARGIN + heights[column] * ROW });
      for (const { from, to } of edges)
        if (from === name) queue.push({ name: to, column: column + 1 });
    }
  }
  return places;
}

function Arrow({
  edge,
  from,
  to,
  rate,
}: {
  readonly edge: Edge;
  readonly from: Place;
  readonly to: Place;
  readonly rate: number;
}): VNode {
  const [x1, y1, x2, y2, bendX, bendY] = curveOf(from, to);
  return (
    <g class={rate > 0 ? "edge active" : "edge"}>
      <title>{`${edge.from} has sent ${edge.count} messages to ${edge.to}`}</title>
      <path
        d={`M${x1} ${y1}C${x1 + bendX} ${y1 + bendY} ${x2 - bendX} ${y2 + bendY} ${x2} ${y2}`}
        stroke-width={1.5 + Math.log10(1 + rate) / 2}
        marker-end="url(#arrow)"
      />
      <text x={(x1 + x2) / 2} y={(y1 + y2) / 2 + 0.75 * bendY - (bendY < 0 ? 5 : -4)}>
        {rate > 0 ? `${shortNumber(rate)}/s` : `${shortNumber(edge.count)} in all`}
      </text>
    </g>
  );
}

/** An arrow to the right goes from side to side, one to the agent itself over its top, and any other below. */
function curveOf(
  from: Place,
  to: Place,
): readonly [number, number, number, number, number, number] {
  const middle = WIDTH / 2;
  if (from === to) return [from.x + middle + 25, from.y, to.x + middle - 25, to.y, 8, -28];
  if (to.x > from.x) return [from.x + WIDTH, from.y + HEIGHT / 2, to.x, to.y + HEIGHT / 2, 60, 0];
  if (to.x < from.x) return [from.x + middle, from.y + HEIGHT, to.x + middle, to.y + HEIGHT, 0, 36];
  const [x, isDown] = [from.x + 20, to.y > from.y];
  return isDown
    ? [x, from.y + HEIGHT, x, to.y, 0, 0]
    : [x + 20, from.y, x + 20, to.y + HEIGHT, 0, 0];
}
