/**
 * A histogram whose buckets are counted elsewhere.
 *
 * This class writes the text format of Prometheus itself, because a histogram of prom-client accepts only single
 * observations, and takes a microsecond for each.
 */
import type { Distribution } from "../../actors/contract/index.ts";

export class CountedHistogram {
  readonly name: string;
  readonly help: string;
  #byLabels = new Map<string, Distribution>();

  constructor(name: string, help: string) {
    this.name = name;
    this.help = help;
  }

  reset(): void {
    this.#byLabels = new Map();
  }

  /** `labels` is a text such as `agent="default/cart"`. Distributions with the same labels are added up. */
  add(labels: string, added: Distribution): void {
    const { bounds, counts, sum } = this.#byLabels.get(labels) ?? {
      bounds: added.bounds,
      counts: added.counts.map(() => 0),
      sum: 0,
    };
    const total = counts.map((count, i) => count + added.counts[i]!);
    this.#byLabels.set(labels, { bounds, counts: total, sum: sum + added.sum });
  }

  /** Returns the histogram in the text format of Prometheus. */
  render(): string {
    const { name, help } = this;
    const lines = [`# HELP ${name} ${help}`, `# TYPE ${name} histogram`];
    for (const [labels, { bounds, counts, sum }] of this.#byLabels) {
      let count = 0;
      counts.forEach((added, i) => {
        count += added;
        lines.push(`${name}_bucket{${labels},le="${bounds[i] ?? "+Inf"}"} ${count}`);
      });
      lines.push(`${name}_sum{${labels}} ${sum}`, `${name}_count{${labels}} ${count}`);
    }
    return `${lines.join("\n")}\n`;
  }
}
