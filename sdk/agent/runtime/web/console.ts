/** Defines `console`, which writes to the agent's log. */
import { host } from "../host.ts";
import { writer } from "../log.ts";
import { define } from "./define.ts";

const [DEBUG, INFO, WARN, ERROR] = [0, 1, 2, 3] as const;
const INDENT = "  ";

const counts = new Map<string, number>();
const startedMs = new Map<string, number>();
let indent = "";

/** Returns a function that logs with this level and indents its lines by the open groups. */
function at(level: number): (...values: unknown[]) => void {
  const write = writer(level);
  return (...values) => {
    if (indent === "") write(...values);
    else write(indent.slice(1), ...values);
  };
}

const info = at(INFO);
const warn = at(WARN);
const error = at(ERROR);

function group(...values: unknown[]): void {
  if (values.length > 0) info(...values);
  indent += INDENT;
}

function timeLog(label = "default", ...values: unknown[]): void {
  const startMs = startedMs.get(label);
  if (startMs === undefined) warn(`There is no timer "${label}"`);
  else info(`${label}: ${host.now() - startMs} ms`, ...values);
}

/** Logs an array or object as a table of text. Logs any other value unchanged. */
function table(data: unknown, only?: readonly string[]): void {
  if (typeof data !== "object" || data === null) {
    info(data);
    return;
  }
  const rows = Object.entries(data);
  const isObject = (value: unknown): value is object => typeof value === "object" && value !== null;
  const keys = new Set(rows.flatMap(([, row]) => (isObject(row) ? Object.keys(row) : [])));
  const columns = only ?? [...keys];
  const hasValues = rows.some(([, row]) => !isObject(row));
  const text = (value: unknown): string =>
    value === undefined ? "" : typeof value === "string" ? value : JSON.stringify(value);
  const cells = [
    ["(index)", ...columns, ...(hasValues ? ["Values"] : [])],
    ...rows.map(([index, row]) => [
      index,
      ...columns.map((key) => (isObject(row) ? text(Reflect.get(row, key)) : "")),
      ...(hasValues ? [isObject(row) ? "" : text(row)] : []),
    ]),
  ];
  const widths = cells[0]!.map((_, i) =>
    cells.reduce((max, line) => Math.max(max, line[i]!.length), 0),
  );
  const lines = cells.map((line) =>
    line
      .map((cell, i) => cell.padEnd(widths[i]!))
      .join("  ")
      .trimEnd(),
  );
  info(lines.join("\n"));
}

define({
  console: {
    debug: at(DEBUG),
    log: info,
    info,
    warn,
    error,
    trace: at(DEBUG),
    dir: (value: unknown) => info(value),
    dirxml: info,
    table,
    group,
    groupCollapsed: group,
    groupEnd: () => {
      indent = indent.slice(INDENT.length);
    },
    time: (label = "default") => void startedMs.set(label, host.now()),
    timeLog,
    timeEnd: (label = "default") => {
      timeLog(label);
      startedMs.delete(label);
    },
    count: (label = "default") => {
      const count = (counts.get(label) ?? 0) + 1;
      counts.set(label, count);
      info(`${label}: ${count}`);
    },
    countReset: (label = "default") => void counts.delete(label),
    assert: (condition: unknown, ...values: unknown[]) => {
      if (!condition) error("Assertion failed", ...values);
    },
  },
});
