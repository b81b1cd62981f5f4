// Asynchronous forms of the host's synchronous functions.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { inHandler, isProcess, waitUntil } from '../core/run';
import { startTimer } from '../core/timers';
import { checkFunction, type NodeError } from './errors';

/** Calls a function after other requests have had their turn. */
export function soon(f: () => void): void {
  if (inHandler()) startTimer(f, 0);
  else nextTick(f);
}

/** Lets queued work end within its run. Otherwise the queue of a reused guest would never go on. */
export function finishInRun(work: Promise<unknown>): void {
  if (inHandler() && !isProcess) waitUntil(work);
}

/** Gives a result to a function in a later task. For a promise, that is after it has settled. */
function deliver(result: unknown, use: (result: unknown) => void, fail: Callback): void {
  if (!(result instanceof Promise)) soon(() => use(result));
  else
    result.then(
      (value) => deliver(value, use, fail),
      (error) => soon(() => fail(error)),
    );
}

/** Does some work at once, and gives its error or its result to a callback in a later task. */
export function inNextTask(work: () => unknown, done: Callback): void {
  try {
    deliver(work(), (result) => (result === undefined ? done(null) : done(null, result)), done);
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
      deliver(f(...args), (result) => (result === undefined ? done(null) : done(null, ...results(result, args))), done);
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
