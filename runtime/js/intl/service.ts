// Describes objects of Intl to the node, which does all their work.

import { host } from '../core/host';
import { Locale } from './locale';

export interface Part {
  type: string;
  value: string;
  unit?: string;
}

type Value = string | number | string[];

declare module '../core/host' {
  interface Host {
    /** Checks a description, and returns its resolved options. */
    intlResolve(description: string): Record<string, unknown>;
    intlFormat(description: string, ...values: Value[]): string;
    intlParts(description: string, ...values: Value[]): Part[];
    intlCompare(description: string, a: string, b: string): number;
    /** Reports whether a class has data for a locale. */
    intlSupports(kind: Kind, tag: string): boolean;
    /** Returns the canonical tag and its parts, after some have been replaced by those in JSON. */
    intlLocale(tag: string, changes: string): Record<string, string | undefined> & { tag: string };
    /** Adds or removes the likely script and region. */
    intlLikely(tag: string, add: boolean): string;
    intlCase(tag: string, text: string, upper: boolean): string;
    /** Returns where the segments end. The number is negative for one with a letter or a digit. */
    intlSegments(description: string, text: string): number[];
    intlWeek(tag: string): [firstDay: number, weekendStart: number, weekendEnd: number, minimalDays: number];
    /** Returns how many milliseconds the zone of a DateTimeFormat is ahead of UTC. */
    intlOffset(description: string, time: number): number;
    intlAllValues(key: string): string[];
  }
}

export type Locales = string | Locale | ArrayLike<string | Locale> | undefined;
export type Options = Record<string, unknown> | undefined;

const digits = `notation minimumIntegerDigits minimumFractionDigits maximumFractionDigits minimumSignificantDigits
  maximumSignificantDigits roundingIncrement roundingMode roundingPriority trailingZeroDisplay`;

/** All options of the standard. */
const optionsOf = {
  Collator: 'usage collation numeric caseFirst sensitivity ignorePunctuation',
  DateTimeFormat: `calendar numberingSystem hour12 hourCycle timeZone weekday era year month day dayPeriod hour minute second
    fractionalSecondDigits timeZoneName formatMatcher dateStyle timeStyle`,
  ListFormat: 'type style',
  NumberFormat: `numberingSystem style currency currencyDisplay currencySign unit unitDisplay ${digits} compactDisplay useGrouping
    signDisplay`,
  PluralRules: `type ${digits}`,
  RelativeTimeFormat: 'numberingSystem style numeric',
  Segmenter: 'granularity',
};

export type Kind = keyof typeof optionsOf;

const namesOf = Object.fromEntries(
  Object.entries(optionsOf).map(([kind, names]) => [kind, `localeMatcher ${names}`.match(/\S+/g)!]),
);

/** The default time zone, unless it is UTC. See local.ts. */
export const local: { zone?: string } = {};

/** Returns the arguments of a constructor as text. The node checks them when it first gets that. */
export function describe(kind: Kind, locales: Locales, given: Options, purpose?: 'date' | 'time' | 'all'): string {
  const tags = tagsOf(locales);
  const options: Record<string, string | undefined> = { purpose };
  if (local.zone && kind === 'DateTimeFormat') options.timeZone = local.zone;
  if (given === null) throw new TypeError(`the options of Intl.${kind} must be an object`);
  if (given !== undefined) {
    for (const name of namesOf[kind]) {
      const value = given[name];
      if (value !== undefined) options[name] = textOf(kind, name, value);
    }
  }
  return JSON.stringify({ kind, locales: tags, options });
}

function textOf(kind: Kind, name: string, value: unknown): string | undefined {
  if (name === 'useGrouping') {
    if (value === 'true' || value === 'false') return undefined;
    return value === true ? 'always' : `${value || false}`;
  }
  if (name === 'hour12' || name === 'ignorePunctuation' || (name === 'numeric' && kind === 'Collator')) return `${!!value}`;
  return name.endsWith('Digits') || name === 'roundingIncrement' ? `${Number(value)}` : `${value}`;
}

export function tagsOf(locales: Locales): string[] {
  if (locales === undefined) return [];
  if (typeof locales === 'string' || locales instanceof Locale) return [`${locales}`];
  return Array.from(Array.prototype.slice.call(locales), (tag: unknown) => {
    if (typeof tag !== 'string' && Object(tag) !== tag) throw new TypeError(`a locale must be a string, but is ${String(tag)}`);
    return `${tag}`;
  });
}

export function getCanonicalLocales(locales: Locales): string[] {
  return [...new Set(tagsOf(locales).map((tag) => host.intlLocale(tag, '{}').tag))];
}

/** Returns a number as exact decimal text. */
export function decimalOf(value: unknown): string {
  const primitive = Object(value) === value ? (value as object).valueOf() : value;
  if (typeof primitive === 'bigint') return `${primitive}`;
  if (typeof primitive === 'string' && /^[+-]?\d+(\.\d*)?(e[+-]?\d+)?$/i.test(primitive.trim())) return primitive.trim();
  const number = +(primitive as number);
  return Object.is(number, -0) ? '-0' : `${number}`;
}
