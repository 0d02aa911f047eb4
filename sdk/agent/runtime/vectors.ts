/** The module that agents import as "caxton/vectors". Only the runtimes of programs that import it contain it. */
import type { NearestOptions, Neighbour, Vector } from "caxton/vectors";
import {
  METRICS,
  NEIGHBOUR_AT_INDEX,
  NEIGHBOUR_BYTES,
  NEIGHBOURS_MAX,
  QUERY_NOT_FINITE,
  VECTORS_FEATURE,
} from "../../../src/actors/wasm/host/vector-form.ts";
import { host } from "./host.ts";
import { features } from "./serve.ts";

features.push(VECTORS_FEATURE);

type Metric = (typeof METRICS)[number];
/** Names a vector in an error. The query has the index -1. */
type NameOf = (index: number) => string;

const K_DEFAULT = 10;

const inSearch: NameOf = (index) => (index < 0 ? "The query" : `Vector ${index}`);
const inPair: NameOf = (index) => (index < 0 ? "The first vector" : "The second vector");

export const dot = (a: Vector, b: Vector): number => scoreOf(a, b, "dot");
export const cosine = (a: Vector, b: Vector): number => scoreOf(a, b, "cosine");
export const distance = (a: Vector, b: Vector): number => scoreOf(a, b, "euclidean");

function scoreOf(a: Vector, b: Vector, metric: Metric): number {
  return search(a, [b], 1, metric, inPair)[0]!.score;
}

export function nearest(
  query: Vector,
  vectors: Float32Array | readonly Vector[],
  options: NearestOptions = {},
): Neighbour[] {
  if (typeof options !== "object") throw new TypeError("The options are an object: { k: 5 }");
  const { k = K_DEFAULT, metric = "cosine" } = options;
  if (!Number.isInteger(k) || k < 0 || k > NEIGHBOURS_MAX)
    throw new RangeError(`k is ${k}, but must be an integer from 0 to ${NEIGHBOURS_MAX}`);
  if (!METRICS.includes(metric))
    throw new RangeError(`There is no metric "${metric}": use one of ${METRICS.join(", ")}`);
  if (!(vectors instanceof Float32Array) && !Array.isArray(vectors))
    throw new TypeError("The vectors must be an array of vectors, or one Float32Array with all");
  return search(query, vectors, k, metric, inSearch);
}

function search(
  query: Vector,
  vectors: Float32Array | readonly Vector[],
  k: number,
  metric: Metric,
  nameOf: NameOf,
): Neighbour[] {
  const floats = floatsOf(query, -1, nameOf);
  const dimensions = floats.length;
  if (dimensions === 0) throw new RangeError(`${nameOf(-1)} has no numbers`);
  const isMatrix = vectors instanceof Float32Array;
  const count = isMatrix ? vectors.length / dimensions : vectors.length;
  if (!Number.isInteger(count)) {
    const text = `The matrix has ${vectors.length} numbers, which is not a multiple of the query's ${dimensions}`;
    throw new RangeError(text);
  }
  const rows = isMatrix ? vectors : rowsOf(vectors, dimensions, nameOf);
  const results = new Uint8Array(Math.min(k, count) * NEIGHBOUR_BYTES);
  const found = host.nearest(floats, rows, results, dimensions, count, METRICS.indexOf(metric));
  if (found < 0) {
    const name = nameOf(QUERY_NOT_FINITE - 1 - found);
    throw new RangeError(`${name} has a NaN, or a number that is too large for 32 bits`);
  }
  const view = new DataView(results.buffer);
  const neighbours: Neighbour[] = [];
  for (let at = 0; at < results.length; at += NEIGHBOUR_BYTES) {
    const index = view.getUint32(at + NEIGHBOUR_AT_INDEX, true);
    neighbours.push({ index, score: view.getFloat64(at, true) });
  }
  return neighbours;
}

function rowsOf(vectors: readonly Vector[], dimensions: number, nameOf: NameOf): Float32Array[] {
  const rows: Float32Array[] = [];
  for (let index = 0; index < vectors.length; index++) {
    const row = floatsOf(vectors[index], index, nameOf);
    if (row.length !== dimensions) {
      const other = nameOf(-1).toLowerCase();
      throw new RangeError(
        `${nameOf(index)} has ${row.length} numbers, and ${other} ${dimensions}`,
      );
    }
    rows.push(row);
  }
  return rows;
}

function floatsOf(vector: unknown, index: number, nameOf: NameOf): Float32Array {
  if (vector instanceof Float32Array) return vector;
  if (Array.isArray(vector) || vector instanceof Float64Array) return new Float32Array(vector);
  throw new TypeError(`${nameOf(index)} must be a Float32Array or an array of numbers`);
}
