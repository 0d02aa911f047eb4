/**
 * Counts the tokens that a model has used, as its API reports them in JSON or in server-sent events: `total_tokens`
 * (OpenAI), `input_tokens` and `output_tokens` (Anthropic) or `totalTokenCount` (Gemini).
 */
import { asBuffer } from "../../../base/bytes.ts";

/** Does not match such a count in text that the model has written, because quotes follow a backslash there. */
const COUNT = /"(total_tokens|input_tokens|output_tokens|totalTokenCount)" *: *(\d{1,12})/g;
/** Length of the end of a part that is searched again with the next part, because a count may be in both. */
const COUNT_LENGTH_MAX = 64;

export class ModelTokens {
  /** The highest counts so far. In a stream, each count includes those before it. */
  readonly #counts = new Map<string, number>();
  #end = "";
  #total = 0;

  /** Returns the tokens that the next part of a response reports in addition to those before it. */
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
}
