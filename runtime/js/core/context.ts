// The values of each AsyncLocalStorage for the code that runs now.

/** It is undefined only in apps without that class. */
export type Context = ReadonlyMap<object, unknown> | undefined;

// biome-ignore lint/suspicious/noExplicitAny: the callbacks of Node.js take whatever their callers pass
export type Callback = (this: any, ...args: any[]) => unknown;

export let current: Context;

/** Changes the context for the rest of the current callback. */
export function enter(context: Context): void {
  current = context;
}

/** Calls a function in a context. */
export function within(context: Context, f: Callback, self: unknown, args: unknown[]): unknown {
  const outer = current;
  current = context;
  try {
    return f.apply(self, args);
  } finally {
    current = outer;
  }
}

/** Returns a callback that runs in the current context. */
export function carry<F>(f: F): F {
  const context = current;
  if (context === undefined || typeof f !== 'function') return f;
  return function (this: unknown, ...args: unknown[]) {
    return within(context, f as Callback, this, args);
  } as F;
}

/**
 * Is like carry, for the callbacks of promises. The engine calls it at each await, so it avoids arrays and calls.
 * A reaction gets one value, and the method then of a foreign promise gets two functions.
 */
export function carryReaction(f: Callback): Callback {
  const context = current;
  if (context === undefined || typeof f !== 'function') return f;
  return function (this: unknown, first: unknown, second: unknown) {
    const outer = current;
    current = context;
    try {
      const result = second === undefined ? f(first) : f.call(this, first, second);
      return result === undefined ? result : carryThen(context, result);
    } finally {
      current = outer;
    }
  };
}

/** A promise calls the method then of a reaction's result when the context has ended. Lazy queries begin there. */
function carryThen(context: Context, result: unknown): unknown {
  const then = (result as PromiseLike<unknown> | null)?.then;
  if (typeof then !== 'function' || then === Promise.prototype.then) return result;
  // biome-ignore lint/suspicious/noThenProperty: it stands for such an object
  return { then: (...settlers: unknown[]) => within(context, then, result, settlers) };
}
