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

/** Returns a callback that runs in the current context. The engine calls this for those of promises. */
export function carry<F>(f: F): F {
  const context = current;
  if (context === undefined || typeof f !== 'function') return f;
  return function (this: unknown, ...args: unknown[]) {
    const result = within(context, f as Callback, this, args);
    // A promise calls the method then of the result when the context has ended. Lazy queries begin there.
    const then = (result as PromiseLike<unknown> | undefined)?.then;
    if (typeof then !== 'function' || then === Promise.prototype.then) return result;
    // biome-ignore lint/suspicious/noThenProperty: it stands for such an object
    return { then: (...settlers: unknown[]) => within(context, then, result, settlers) };
  } as F;
}
