/** Returns parts of a program without the wrappers that only some builds insert, so that the same function has the same text in all of them. */
import type { AnyNode } from "acorn";
import { withoutInsertedTexts } from "../../../../../base/bundling/inserted-texts.ts";
import { partitionPoint } from "../../../../../base/collections/binary-search.ts";

type Range = readonly [from: number, to: number];

export class WrittenText {
  readonly #text: string;
  readonly #wrappers: Range[] = [];
  #isSorted = false;

  constructor(text: string) {
    this.#text = text;
  }

  /** Called for each node of the bundle before the first `slice`. The runtime has no wrappers. The wrappers of src/compile/languages/awaits.ts have no marks, so it notes their positions. */
  add(node: AnyNode): void {
    if (node.type !== "CallExpression" || node.callee.type !== "Identifier") return;
    const { start, end } = node;
    if (node.callee.name === "\u01c1") this.#wrappers.push([start, start + 2], [end - 1, end]);
    if (node.callee.name === "\u01c2") this.#wrappers.push([start - 1, start + 3], [end - 2, end]);
  }

  slice(start: number, end: number): string {
    const wrappers = this.#wrappers;
    if (!this.#isSorted) wrappers.sort(([a], [b]) => a - b);
    this.#isSorted = true;
    let [text, at] = ["", start];
    const first = partitionPoint(wrappers.length, (i) => wrappers[i]![0] < start);
    for (let i = first; i < wrappers.length && wrappers[i]![1] <= end; i++) {
      text += this.#text.slice(at, wrappers[i]![0]);
      at = wrappers[i]![1];
    }
    return withoutInsertedTexts(text + this.#text.slice(at, end));
  }
}
