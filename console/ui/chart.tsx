/** A figure with a small chart of its last minutes. */
import type { VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import UPlot from "uplot";

const HEIGHT = 56;
const SPAN_S_MIN = 10;

interface ChartProps {
  readonly title: string;
  readonly timesMs: readonly number[];
  readonly values: readonly (number | undefined)[];
  readonly format: (value: number | undefined) => string;
  readonly note?: string;
  readonly isBad?: boolean;
}

export function Chart({ title, timesMs, values, format, note, isBad }: ChartProps): VNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const [pointed, setPointed] = useState<number>();
  useEffect(() => {
    const element = box.current!;
    const made = (plot.current = new UPlot(optionsFor(element, setPointed), [[], []], element));
    const sizes = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    sizes.observe(element);
    // The canvas has the colour of the theme in which it was drawn.
    const leaving = new AbortController();
    element.addEventListener("transitionend", () => made.redraw(), { signal: leaving.signal });
    return () => {
      leaving.abort();
      sizes.disconnect();
      made.destroy();
    };
  }, []);
  useEffect(() => {
    plot.current!.setData([timesMs.map((ms) => ms / 1000), values.map((value) => value ?? null)]);
  }, [timesMs.at(-1)]);
  const pointedMs = timesMs[pointed ?? -1];
  return (
    <section class="card tile" aria-label={title}>
      <h2>{title}</h2>
      <p class="figure">{format(values.at(pointed ?? -1))}</p>
      <p class="quiet">{pointedMs ? new Date(pointedMs).toLocaleTimeString("en-GB") : note}</p>
      <div ref={box} class={isBad ? "plot bad" : "plot"} aria-hidden="true" />
    </section>
  );
}

function optionsFor(
  element: HTMLElement,
  pointAt: (index: number | undefined) => void,
): UPlot.Options {
  const color = (): string => getComputedStyle(element).color;
  return {
    width: element.clientWidth,
    height: HEIGHT,
    padding: [4, 0, 2, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    axes: [{ show: false }, { show: false }],
    scales: {
      x: { range: (_, from, to) => [Math.min(from, to - SPAN_S_MIN), to] },
      y: { range: (_, __, highest) => [0, 1.15 * highest || 1] },
    },
    series: [
      {},
      {
        stroke: color,
        width: 2,
        fill: () => color().replace(")", ", 0.12)"),
        points: { show: false },
      },
    ],
    hooks: { setCursor: [({ cursor }) => pointAt(cursor.idx ?? undefined)] },
  };
}
