/** Draws pairs of bars as SVG. Each pair has its own scale, because the units differ. */
import { shown } from "./table.ts";

export interface BarPair {
  readonly label: string;
  readonly unit: string;
  readonly isMoreBetter: boolean;
  readonly now: number;
  readonly before: number;
}

const WIDTH = 720;
const MARGIN = 16;
const PAIR_HEIGHT = 72;
const BAR_HEIGHT = 16;
const BARS_AT = 112;
const BAR_WIDTH_MAX = 460;

/** The chart has its own background, so that it can be read on light and dark pages. */
export function chartOf(pairs: readonly BarPair[]): string {
  const height = 2 * MARGIN + pairs.length * PAIR_HEIGHT - BAR_HEIGHT / 2;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" font-family="sans-serif" font-size="13" fill="#1f2328">`,
    `<rect width="${WIDTH}" height="${height}" rx="6" fill="#fff"/>`,
    ...pairs.flatMap((pair, i) => pairAt(MARGIN + i * PAIR_HEIGHT, pair)),
    "</svg>\n",
  ].join("\n");
}

function pairAt(top: number, { label, unit, isMoreBetter, now, before }: BarPair): string[] {
  const bar = (y: number, name: string, value: number, colour: string): string => {
    const width = Math.max(1, Math.round((BAR_WIDTH_MAX * value) / Math.max(now, before)));
    const text = (x: number, words: string): string =>
      `<text x="${x}" y="${y + 12}">${words}</text>`;
    const rect = `<rect x="${BARS_AT}" y="${y}" width="${width}" height="${BAR_HEIGHT}" fill="${colour}"/>`;
    return text(MARGIN, name) + rect + text(BARS_AT + width + 6, `${shown(value)} ${unit}`);
  };
  const hint = `<tspan font-weight="normal" fill="#59636e"> (${isMoreBetter ? "more" : "less"} is better)</tspan>`;
  return [
    `<text x="${MARGIN}" y="${top + 12}" font-weight="bold">${label}${hint}</text>`,
    bar(top + 20, "this release", now, "#0969da"),
    bar(top + 40, "last release", before, "#afb8c1"),
  ];
}
