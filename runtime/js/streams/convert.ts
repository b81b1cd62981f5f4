// Checks of the arguments that scripts give to streams.

export function isObject(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function';
}

/** Returns a source, a sink or a transformer. In contrast to options, they can't be null. */
export function underlying<T extends object>(name: string, value: T | undefined): Partial<T> {
  if (value === undefined) return {};
  if (!isObject(value)) throw new TypeError(`${name} must be an object`);
  return value;
}

export function callback<T>(name: string, value: T): T {
  if (value !== undefined && typeof value !== 'function') throw new TypeError(`${name} must be a function`);
  return value;
}

/** Converts a value to a safe integer that isn't negative. */
export function count(name: string, value: unknown): number {
  const n = Math.trunc(+(value as number));
  if (!(n >= 0 && n <= Number.MAX_SAFE_INTEGER))
    throw new TypeError(`${name} must be an integer that isn't negative, but is ${n}`);
  return n + 0;
}
