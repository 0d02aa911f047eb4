/** Formats numbers, times and commands for people. */
const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const WHOLE = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];
const TIME_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
  ["ms", 1],
] as const;

export const NOTHING = "–";

export function shortNumber(n: number | undefined): string {
  return n === undefined ? NOTHING : SHORT.format(n < 10 ? Number(n.toPrecision(2)) : n);
}

export function wholeNumber(n: number): string {
  return WHOLE.format(n);
}

export function many(count: number, thing: string): string {
  return `${wholeNumber(count)} ${thing}${count === 1 ? "" : "s"}`;
}

export function bytesText(bytes: number | undefined): string {
  if (bytes === undefined) return NOTHING;
  const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1024 ** power).toPrecision(3))} ${BYTE_UNITS[power]!}`;
}

export function durationText(ms: number | undefined): string {
  if (ms === undefined) return NOTHING;
  const [name, unitMs] = TIME_UNITS.find(([, each]) => ms >= each) ?? TIME_UNITS[4];
  const count = ms / unitMs;
  return `${count < 10 ? Number(count.toFixed(1)) : Math.round(count)} ${name}`;
}

export function shortVersion(version: string | undefined): string {
  return version?.slice(0, 12) ?? NOTHING;
}

/** Returns the line of a reason that names the exception. Python has it at the end. */
export function headline(reason = ""): string {
  const lines = reason.trim().split("\n");
  return lines[0]!.includes("Traceback (")
    ? lines.findLast((line) => /^\S/.test(line))!
    : lines[0]!;
}

/** Returns a command for a POSIX shell. `values` are its arguments, and `options` come without their dashes. */
export function commandText(
  name: string,
  values: readonly string[] = [],
  options: Readonly<Record<string, string | number | boolean | undefined>> = {},
): string {
  const flags = Object.entries(options).flatMap(([flag, value]) => {
    if (typeof value === "string" || typeof value === "number")
      return [`--${flag}`, quoted(String(value))];
    return value === true ? [`--${flag}`] : [];
  });
  const words = values.map(quoted);
  const rest = values.some((value) => value.startsWith("-"))
    ? [...flags, "--", ...words]
    : [...words, ...flags];
  return ["caxton", name, ...rest].join(" ");
}

/** Writes control characters as escapes, because a terminal would act on them when the text is pasted. */
function quoted(word: string): string {
  if (/^[\w./:@,+-][\w./:=@,+-]*$/.test(word)) return word;
  if (!/[^\P{Cc}\n]|\p{Cf}/u.test(word)) return `'${word.replaceAll("'", String.raw`'\''`)}'`;
  const escaped = word.replace(/[\p{Cc}\p{Cf}'\\]/gu, (char) =>
    [...new TextEncoder().encode(char)]
      .map((byte) => `\\${byte.toString(8).padStart(3, "0")}`)
      .join(""),
  );
  return `$'${escaped}'`;
}
