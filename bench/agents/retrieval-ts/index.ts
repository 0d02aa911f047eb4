/** Finds the row that is most similar to a query, in the way that the message names. */
import type { Message } from "caxton";
import { nearest } from "caxton/vectors";

const [ROWS, DIMENSIONS, WANTED] = [1000, 1536, 123];

const matrix = new Float32Array(ROWS * DIMENSIONS);
const base = Float32Array.from({ length: DIMENSIONS }, (_, i) => Math.sin(i));
const rows = Array.from({ length: ROWS }, (_, index) => {
  const row = matrix.subarray(index * DIMENSIONS, (index + 1) * DIMENSIONS);
  row.set(base);
  row[index] = 2;
  return row;
});
const query = rows[WANTED]!;

function loop(): number {
  let [best, bestScore] = [0, -Infinity];
  for (const [index, row] of rows.entries()) {
    let [sum, squares] = [0, 0];
    for (let i = 0; i < DIMENSIONS; i++) {
      const number = row[i]!;
      sum += query[i]! * number;
      squares += number * number;
    }
    const score = sum / Math.sqrt(squares);
    if (score > bestScore) [best, bestScore] = [index, score];
  }
  return best;
}

export function onMessage({ text: way }: Message): string {
  const best = way === "loop" ? loop() : nearest(query, way === "list" ? rows : matrix)[0]!.index;
  return best === WANTED ? "found" : "missed";
}
