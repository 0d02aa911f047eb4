"""Similarity of vectors and nearest neighbours, computed by the node. Only agents that name this module get it."""

import struct
from array import array
from collections.abc import Callable, Sequence

import _caxton  # type: ignore[import-not-found]

__all__ = ["cosine", "distance", "dot", "nearest"]

type Vector = Sequence[float]
type Neighbour = tuple[int, float]

# src/actors/wasm/host/vector-form.ts has these numbers.
_METRICS = ("cosine", "dot", "euclidean")
_BY_ADDRESS = 0x100
_NEIGHBOURS_MAX = 10_000
_RESULT = struct.Struct("<dI4x")


def dot(a: Vector, b: Vector) -> float:
    return _search(a, [b], 1, "dot", _in_pair)[0][1]


def cosine(a: Vector, b: Vector) -> float:
    return _search(a, [b], 1, "cosine", _in_pair)[0][1]


def distance(a: Vector, b: Vector) -> float:
    return _search(a, [b], 1, "euclidean", _in_pair)[0][1]


def nearest(query: Vector, vectors: "array[float] | Sequence[Vector]", k: int = 10, *, metric: str = "cosine") -> list[Neighbour]:
    if not isinstance(k, int) or not 0 <= k <= _NEIGHBOURS_MAX:
        raise ValueError(f"k is {k!r}, but must be an integer from 0 to {_NEIGHBOURS_MAX}")
    if metric not in _METRICS:
        raise ValueError(f"there is no metric {metric!r}: use one of {', '.join(_METRICS)}")
    return _search(query, vectors, k, metric, _in_search)


def _in_search(index: int) -> str:
    return "the query" if index < 0 else f"vector {index}"


def _in_pair(index: int) -> str:
    return "the first vector" if index < 0 else "the second vector"


def _floats(vector: Vector, index: int, name_of: Callable[[int], str]) -> "array[float]":
    if isinstance(vector, array) and vector.typecode == "f":
        return vector
    try:
        return array("f", vector)
    except (TypeError, ValueError) as error:
        raise TypeError(f"{name_of(index)} must be an array('f') or a list of numbers") from error


def _search(
    query: Vector, vectors: "array[float] | Sequence[Vector]", k: int, metric: str, name_of: Callable[[int], str]
) -> list[Neighbour]:
    floats = _floats(query, -1, name_of)
    dimensions = len(floats)
    if dimensions == 0:
        raise ValueError(f"{name_of(-1)} has no numbers")
    mode = _METRICS.index(metric)
    table: array[float] | array[int]
    if isinstance(vectors, array):
        table = _floats(vectors, 0, name_of)
        count, rest = divmod(len(table), dimensions)
        if rest != 0:
            raise ValueError(f"the matrix has {len(table)} numbers, which is not a multiple of the query's {dimensions}")
    else:
        # The list keeps converted vectors alive while the node reads them.
        rows = [_floats(vector, index, name_of) for index, vector in enumerate(vectors)]
        for index, row in enumerate(rows):
            if len(row) != dimensions:
                raise ValueError(f"{name_of(index)} has {len(row)} numbers, and {name_of(-1)} {dimensions}")
        table = array("I", [row.buffer_info()[0] for row in rows])
        count = len(rows)
        mode += _BY_ADDRESS
    k = min(k, count)
    results = array("B", bytes(k * _RESULT.size))
    found = array("i", [0])
    query_at, table_at, results_at, found_at = (one.buffer_info()[0] for one in (floats, table, results, found))
    _caxton.config_get(b"\0nearest" + struct.pack("<8I", query_at, dimensions, table_at, count, mode, results_at, k, found_at))
    if found[0] < 0:
        raise ValueError(f"{name_of(-2 - found[0])} has a NaN, or a number that is too large for 32 bits")
    return [(index, score) for score, index in _RESULT.iter_unpack(results)]
