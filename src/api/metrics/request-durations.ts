/** Counts the durations of requests by method and result. This code runs for every message, so it has to be fast. */
import { CountedHistogram } from "./counted-histogram.ts";

const SECONDS = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10, 30];

interface Counted {
  readonly counts: number[];
  sum: number;
}

export class RequestDurations {
  readonly #byMethod = new Map<string, Map<string, Counted>>();

  observe(method: string, code: string, seconds: number, count: number): void {
    let byCode = this.#byMethod.get(method);
    if (byCode === undefined) this.#byMethod.set(method, (byCode = new Map<string, Counted>()));
    let counted = byCode.get(code);
    if (counted === undefined) {
      counted = { counts: Array<number>(SECONDS.length + 1).fill(0), sum: 0 };
      byCode.set(code, counted);
    }
    let bucket = 0;
    while (bucket < SECONDS.length && seconds > SECONDS[bucket]!) bucket++;
    counted.counts[bucket]! += count;
    counted.sum += seconds * count;
  }

  get histogram(): CountedHistogram {
    const histogram = new CountedHistogram(
      "caxton_request_duration_seconds",
      "Time from a request's arrival to its answer. For a send this includes the commit. Each call of a batch counts as a SendMessage or an Ask.",
    );
    for (const [method, byCode] of this.#byMethod) {
      for (const [code, counted] of byCode) {
        histogram.add(`method="${method}",code="${code}"`, { bounds: SECONDS, ...counted });
      }
    }
    return histogram;
  }
}
