/** Defines Intl.NumberFormat for decimal numbers, percentages and money, and for English durations. */
import { roundDecimal } from "./decimal.ts";
import type { Precision } from "./decimal.ts";
import { addToIntl, cached, languageOf, localeOf, refuse } from "./locale.ts";
import type { Locale, Locales } from "./locale.ts";

type Options = Intl.NumberFormatOptions;
interface Part {
  readonly type: string;
  readonly value: string;
}

/** Number of decimal places of all currencies that do not have two. */
const PLACES: readonly (readonly [places: number, currencies: string])[] = [
  [0, "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF"],
  [3, "BHD IQD JOD KWD LYD OMR TND"],
];
/** English abbreviations of durations: for one, for several, and the narrow one. */
const DURATIONS: Readonly<Record<string, readonly [string, string, string]>> = {
  year: ["yr", "yrs", "y"],
  month: ["mth", "mths", "m"],
  week: ["wk", "wks", "w"],
  day: ["day", "days", "d"],
  hour: ["hr", "hr", "h"],
  minute: ["min", "min", "m"],
  second: ["sec", "sec", "s"],
  millisecond: ["ms", "ms", "ms"],
};
const KNOWN: Readonly<Record<string, readonly unknown[]>> = {
  style: ["decimal", "percent", "currency", "unit"],
  unit: Object.keys(DURATIONS),
  notation: ["standard"],
  currencyDisplay: ["symbol", "narrowSymbol", "code"],
  currencySign: ["standard"],
  numberingSystem: ["latn"],
  roundingMode: ["halfExpand"],
  roundingIncrement: [1],
};

class NumberFormat {
  readonly #locale: Locale;
  readonly #options: Options;
  readonly #precision: Precision;

  constructor(locales?: Locales, options: Options = {}) {
    for (const [name, values] of Object.entries(KNOWN)) {
      const value = options[name as keyof Options];
      if (value !== undefined && !values.includes(value)) refuse(name, value);
    }
    if (options.style === "currency" && !/^[a-z]{3}$/i.test(options.currency ?? "")) {
      throw new TypeError("Currency code is required with currency style.");
    }
    if (options.style === "unit") {
      if (options.unit === undefined) throw new TypeError("Unit is required with unit style.");
      const language = languageOf(locales);
      if (language !== "en") refuse("durations for", language);
    }
    this.#locale = localeOf(locales);
    this.#options = options;
    this.#precision = precisionOf(options);
  }

  readonly format = (value: unknown): string =>
    this.formatToParts(value)
      .map((part) => part.value)
      .join("");

  formatToParts(value: unknown): Part[] {
    const { number } = this.#locale.data;
    const { style = "decimal", signDisplay = "auto" } = this.#options;
    const given = typeof value === "bigint" ? value : Number(value);
    const isNegative = given < 0 || Object.is(given, -0);
    const size = isNegative ? -given : given;
    const digits = this.#digits(size);
    const isZero = digits.every((part) => /^0*\D?$/.test(part.value));
    const sign =
      signDisplay === "never" || (isZero && /^(exceptZero|negative)$/.test(signDisplay))
        ? ""
        : isNegative
          ? number.minus
          : /^(always|exceptZero)$/.test(signDisplay)
            ? "+"
            : "";
    const symbol = this.#symbol();
    const pattern =
      style === "percent"
        ? number.percent
        : style === "decimal" || style === "unit"
          ? "{n}"
          : /\p{L}$/u.test(symbol)
            ? number.currencyCode
            : number.currency;
    const parts: Part[] =
      sign === "" ? [] : [{ type: sign === "+" ? "plusSign" : "minusSign", value: sign }];
    for (const piece of pattern.split(/(\{n\}|\{c\}|%)/)) {
      if (piece === "{n}") for (const digit of digits) parts.push(digit);
      else if (piece === "{c}") parts.push({ type: "currency", value: symbol });
      else if (piece === "%") parts.push({ type: "percentSign", value: piece });
      else if (piece !== "") parts.push({ type: "literal", value: piece });
    }
    return style === "unit" ? parts.concat(this.#unit(digits)) : parts;
  }

  #unit(digits: readonly Part[]): Part[] {
    const { unit = "", unitDisplay = "short" } = this.#options;
    const [one, several, narrow] = DURATIONS[unit]!;
    if (unitDisplay === "narrow") return [{ type: "unit", value: narrow }];
    const isOne = digits.length === 1 && digits[0]!.value === "1";
    const name = unitDisplay === "long" ? `${unit}${isOne ? "" : "s"}` : isOne ? one : several;
    return [
      { type: "literal", value: " " },
      { type: "unit", value: name },
    ];
  }

  #digits(size: number | bigint): Part[] {
    if (Number.isNaN(size)) return [{ type: "nan", value: "NaN" }];
    if (size === Infinity) return [{ type: "infinity", value: "∞" }];
    const { decimal, group, grouping } = this.#locale.data.number;
    const { style, useGrouping = true, minimumIntegerDigits = 1 } = this.#options;
    const scaled =
      style !== "percent" ? size : typeof size === "bigint" ? size * 100n : percentOf(size);
    const { integer, fraction } = roundDecimal(scaled, this.#precision);
    const padded = integer.padStart(minimumIntegerDigits, "0");
    const [low, high, least] = grouping;
    const isGrouped = useGrouping !== false && useGrouping !== "false" && padded.length >= least;
    const parts: Part[] = [];
    let end = padded.length;
    for (let size = low; isGrouped && end > size; size = high) {
      parts.unshift(
        { type: "group", value: group },
        { type: "integer", value: padded.slice(end - size, end) },
      );
      end -= size;
    }
    parts.unshift({ type: "integer", value: padded.slice(0, end) });
    if (fraction !== "")
      parts.push({ type: "decimal", value: decimal }, { type: "fraction", value: fraction });
    return parts;
  }

  #symbol(): string {
    const { currency = "", currencyDisplay = "symbol" } = this.#options;
    const code = currency.toUpperCase();
    const symbol = this.#locale.data.number.symbols[code];
    if (symbol === undefined || currencyDisplay === "code") return code;
    return currencyDisplay === "narrowSymbol" && code !== "BRL"
      ? symbol.replace(/^[A-Z]+(?=[^\p{L}\s])/u, "")
      : symbol;
  }

  resolvedOptions(): object {
    const { style = "decimal", useGrouping = "auto" } = this.#options;
    const shared = { locale: this.#locale.name, numberingSystem: "latn", style, useGrouping };
    return { ...shared, ...this.#options, ...this.#precision, notation: "standard" };
  }
}

/** Multiplies a number by 100 by changing its decimal exponent. So 1.005 becomes exactly 100.5. */
function percentOf(size: number): number {
  const [mantissa, exponent] = size.toExponential().split("e");
  return Number(`${mantissa!}e${Number(exponent) + 2}`);
}

function precisionOf(options: Options): Precision {
  const { style, currency = "" } = options;
  const places = PLACES.find(([, list]) => list.includes(currency.toUpperCase()))?.[0] ?? 2;
  const isMoney = style === "currency";
  const { minimumFractionDigits: least, maximumFractionDigits: most } = options;
  const usual = isMoney ? places : 0;
  const minimum = least ?? Math.min(usual, most ?? usual);
  const maximum = most ?? Math.max(minimum, isMoney ? places : style === "percent" ? 0 : 3);
  const { minimumSignificantDigits, maximumSignificantDigits } = options;
  const isSignificant =
    minimumSignificantDigits !== undefined || maximumSignificantDigits !== undefined;
  for (const digits of [minimum, maximum]) {
    if (!(digits >= 0 && digits <= 100) || minimum > maximum) {
      throw new RangeError("maximumFractionDigits value is out of range.");
    }
  }
  return {
    minimumFractionDigits: minimum,
    maximumFractionDigits: maximum,
    ...(isSignificant && {
      minimumSignificantDigits: minimumSignificantDigits ?? 1,
      maximumSignificantDigits: maximumSignificantDigits ?? 21,
    }),
  };
}

const formatFor = cached((locales, options) => new NumberFormat(locales, options));

addToIntl({ NumberFormat });
for (const Class of [Number, BigInt]) {
  Object.defineProperty(Class.prototype, "toLocaleString", {
    value: function toLocaleString(this: number | bigint, locales?: Locales, options?: Options) {
      return formatFor(locales, options).format(this.valueOf());
    },
    writable: true,
    configurable: true,
  });
}
