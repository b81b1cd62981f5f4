// Asynchronous forms of the host's synchronous functions.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { inHandler } from '../core/run';
import { startTimer } from '../core/timers';
import { checkFunction, type NodeError } from './errors';

/** Calls a function after other requests have had their turn. */
export function soon(f: () => void): void {
  if (inHandler()) startTimer(f, 0);
  else nextTick(f);
}

/** Does some work at once, and gives its error or its result to a callback in a later task. */
export function inNextTask(work: () => unknown, done: Callback): void {
  try {
    const result = work();
    soon(() => (result === undefined ? done(null) : done(null, result)));
  } catch (error) {
    soon(() => done(error));
  }
}

/** Returns the form of a function that takes a callback. Wrong arguments still throw. */
export function withCallback(
  f: Callback,
  results: (result: unknown, args: unknown[]) => unknown[] = (result) => [result],
): Callback {
  return (...args) => {
    const at = args.findLastIndex((argument) => argument !== undefined);
    const [done] = args.splice(at);
    checkFunction('cb', done);
    try {
      const result = f(...args);
      soon(() => (result === undefined ? done(null) : done(null, ...results(result, args))));
    } catch (error) {
      if (/^ERR_(INVALID|OUT_OF)/.test((error as NodeError).code!)) throw error;
      soon(() => done(error));
    }
  };
}

/** Returns the form of a function that returns a promise. */
export function withPromise(f: Callback): (...args: unknown[]) => Promise<unknown> {
  return (...args) =>
    new Promise((resolve, reject) =>
      inNextTask(
        () => f(...args),
        (error, result) => (error ? reject(error) : resolve(result)),
      ),
    );
}
