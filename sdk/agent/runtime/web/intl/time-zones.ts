/**
 * Reads the table of all time zones since 1970. The generator of the table is
 * src/compile/languages/time-zones.ts.
 */
import { ABBREVIATIONS, RULES, ZONES } from "caxton:time-zones";
import { addZones, offsetName } from "./zone.ts";
import type { Zone } from "./zone.ts";

const FIRST_YEAR = 1970;
const LAST_YEAR = 2037;
/** Number of years after which the weekdays of all dates repeat. */
const CYCLE_YEARS = 28;
const MS_PER_MINUTE = 60_000;
const MS_PER_DAY = 86_400_000;

interface Change {
  readonly atMs: number;
  /** Offset from UTC in minutes after the clock change. */
  readonly offset: number;
}

let rules: string[] = [];
const zones = new Map<string, Zone>();

function find(wanted: string): Zone | undefined {
  const known = zones.get(wanted);
  if (known !== undefined) return known;
  const at = placeOf(wanted);
  if (at < 0) return undefined;
  const end = ZONES.indexOf("\n", at);
  const line = ZONES.slice(at, end < 0 ? undefined : end);
  const zone = zoneWith(ZONES.slice(at, at + wanted.length), line.slice(line.indexOf(" ") + 1));
  zones.set(wanted, zone);
  return zone;
}

/** Returns the position of a zone's name in the table, or -1. Ignores upper and lower case. */
function placeOf(wanted: string): number {
  const at = placeIn(ZONES, wanted);
  return at < 0 ? placeIn(ZONES.toLowerCase(), wanted.toLowerCase()) : at;
}

function placeIn(table: string, name: string): number {
  for (let at = table.indexOf(name); at >= 0; at = table.indexOf(name, at + 1)) {
    const isStart = at === 0 || /[\n,]/.test(table[at - 1]!);
    if (isStart && /[ ,]/.test(table[at + name.length] ?? "")) return at;
  }
  return -1;
}

function zoneWith(name: string, text: string): Zone {
  const history = new History(text);
  const offsetAt = (ms: number): number => history.offsetAt(ms);
  const at = placeIn(ABBREVIATIONS, name);
  const nameAt = (ms: number, width: string, locale: string): string => {
    const offset = offsetAt(ms);
    if (width !== "short" || locale !== "en-US" || at < 0) return offsetName(offset, width);
    const line = ABBREVIATIONS.slice(ABBREVIATIONS.lastIndexOf("\n", at) + 1, at);
    const [standard = "", summer = ""] = line.slice(0, line.indexOf(":")).split("/");
    const year = new Date(ms).getUTCFullYear();
    const least = Math.min(offsetAt(Date.UTC(year, 0, 1)), offsetAt(Date.UTC(year, 6, 1)));
    return offset === least ? standard : summer;
  };
  return { name, offsetAt, nameAt };
}

/** The clock changes of a time zone. The changes of a year are computed when a date of that year is first needed. */
class History {
  readonly #start: number;
  /** The rules of the zone, newest first. `year` is the first year in which the rule applies. */
  readonly #spans: readonly (readonly [year: number, rule: string])[];
  readonly #years = new Map<number, readonly Change[]>();

  constructor(text: string) {
    if (rules.length === 0) rules = RULES.split(";");
    const [start, ...spans] = text.split(" ");
    this.#start = Number(start);
    this.#spans = spans.reverse().map((span) => {
      const [year, rule] = span.split(":");
      return [FIRST_YEAR + Number(year), rules[Number(rule)]!] as const;
    });
  }

  offsetAt(ms: number): number {
    const date = new Date(ms);
    let year = date.getUTCFullYear();
    let time = ms;
    if (year > LAST_YEAR) {
      year -= Math.ceil((year - LAST_YEAR) / CYCLE_YEARS) * CYCLE_YEARS;
      time = date.setUTCFullYear(year);
    }
    const change = this.#changesIn(year).findLast(({ atMs }) => atMs <= time);
    return change?.offset ?? this.#offsetBefore(year);
  }

  #offsetBefore(year: number): number {
    const span = this.#spans.find(([from, rule]) => from < year && rule !== "");
    return span === undefined ? this.#start : Number(span[1].slice(span[1].lastIndexOf(",") + 1));
  }

  #changesIn(year: number): readonly Change[] {
    let changes = this.#years.get(year);
    if (changes === undefined) {
      const rule = this.#spans.find(([from]) => from <= year)?.[1] ?? "";
      changes = rule === "" ? [] : rule.split("/").map((change) => changeIn(year, change));
      this.#years.set(year, changes);
    }
    return changes;
  }
}

function changeIn(year: number, rule: string): Change {
  const [month = 0, weekday = 0, which = 0, minute = 0, offset = 0] = rule.split(",").map(Number);
  // First of seven days that contain the date of the clock change. If `which` is 0, these are the last seven days of
  // the month.
  const first = new Date(
    which === 0 ? Date.UTC(year, month + 1, -6) : Date.UTC(year, month, 7 * which - 6),
  );
  const days = (weekday - first.getUTCDay() + 7) % 7;
  return { atMs: first.getTime() + days * MS_PER_DAY + minute * MS_PER_MINUTE, offset };
}

addZones(find);
