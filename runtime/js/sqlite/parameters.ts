// How the package sqlite3 takes the values of parameters.

import type { Query } from './query';

/** Values by the number or the name of their parameter. */
export type Bindings = [key: number | string, value: unknown][];

const isValue = (given: unknown): boolean =>
  typeof given !== 'object' || given === null || given instanceof Date || given instanceof RegExp || ArrayBuffer.isView(given);

/** Returns what the package stores for a value. Only 32 bits count as an integer. */
function stored(value: unknown): unknown {
  if (typeof value === 'boolean' || (typeof value === 'number' && (value | 0) === value)) return BigInt(value);
  if (value instanceof Date) return value.getTime();
  if (value instanceof RegExp) return `${value}`;
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  if (typeof value === 'bigint' || typeof value === 'symbol') return undefined;
  // An object may come from a visitor's JSON, in which toString needn't be a function.
  return typeof value === 'function' || (typeof value === 'object' && value !== null) ? '[object Object]' : value;
}

export function bindingsOf(args: unknown[]): Bindings {
  const given = isValue(args[0]) ? args : (args[0] as Record<string, unknown>);
  if (Array.isArray(given)) return Array.from(given, (value, n) => [n + 1, stored(value)]);
  const bindings: Bindings = [];
  for (const key in given) bindings.push([(+key | 0) === +key ? +key : key, stored(given[key])]);
  return bindings;
}

/** Returns the values in the order of the parameters, or undefined if one has no parameter. */
export function valuesOf({ parameters }: Query, bindings: Bindings): unknown[] | undefined {
  const values: unknown[] = parameters.map(() => null);
  for (const [key, value] of bindings) {
    if (value === undefined) continue;
    const number = typeof key === 'number' ? key : /^\?\d+$/.test(key) ? +key.slice(1) : parameters.indexOf(key) + 1;
    if (number < 1 || number > values.length) return undefined;
    values[number - 1] = value;
  }
  return values;
}
