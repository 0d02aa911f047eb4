/** Counts the tokens that a model has used, as the APIs of OpenAI, Anthropic and Gemini report them in JSON or in server-sent events. */
import { asBuffer } from "../../../base/bytes.ts";
import { maxOf } from "../../../base/collections/long-lists.ts";

/** For each API, the counts that add up to the input and the output. A proxy may report those of several APIs. */
const USAGE = {
  input: [
    ["prompt_tokens"],
    ["input_tokens", "cache_read_input_tokens", "cache_creation_input_tokens"],
    ["promptTokenCount"],
  ],
  output: [
    ["completion_tokens"],
    ["output_tokens"],
    ["candidatesTokenCount", "thoughtsTokenCount"],
  ],
};
const NAMES = ["total_tokens", "totalTokenCount", USAGE.input, USAGE.output].flat(2).join("|");
/** Matches a reported token count. Text that the model wrote can't match, because its quotes are escaped with backslashes in JSON. */
const COUNT = new RegExp(String.raw`"(${NAMES})" *: *(\d{1,12})`, "g");
/** Number of characters at the end of a part that are searched again with the next part, because a count may be split between the two. */
const COUNT_LENGTH_MAX = 64;

export class ModelTokens {
  /** The highest value so far of each count. The counts in a stream are cumulative, so they must not be added up. */
  readonly #counts = new Map<string, number>();
  #end = "";
  #total = 0;

  /** Reads the next part of a response. Returns the number of tokens by which it raises the total of the earlier parts. */
  add(part: Uint8Array): number {
    const bytes = asBuffer(part);
    const text = this.#end + bytes.toString("latin1");
    this.#end = text.slice(-COUNT_LENGTH_MAX);
    const counts = this.#counts;
    for (const [, name, digits] of text.matchAll(COUNT)) {
      counts.set(name!, Math.max(counts.get(name!) ?? 0, Number(digits)));
    }
    const countOf = (name: string): number => counts.get(name) ?? 0;
    const before = this.#total;
    this.#total = Math.max(
      countOf("total_tokens"),
      countOf("totalTokenCount"),
      countOf("input_tokens") + countOf("output_tokens"),
    );
    return this.#total - before;
  }

  get usage(): Record<keyof typeof USAGE, number> {
    const sumOf = (names: readonly string[]): number =>
      names.reduce((sum, name) => sum + (this.#counts.get(name) ?? 0), 0);
    return { input: maxOf(USAGE.input.map(sumOf)), output: maxOf(USAGE.output.map(sumOf)) };
  }
}
