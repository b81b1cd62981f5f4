// The functions that the node calls. See loop.go.

import { describe } from './errors';
import { host } from './host';
import { app, missingHandler, type Trigger } from './run';

export { carryReaction } from './context';
export { describe, report, unhandled } from './errors';
export { offerLastMatch } from './lastmatch';
export { withoutSets } from './regexp';
export { begin } from './run';
export { runTicks } from './ticks';
export { runTimer } from './timers';

const global = globalThis as { __host?: unknown };
delete global.__host;

const classes: Record<string, ErrorConstructor | undefined> = { Error, TypeError, RangeError, SyntaxError };

/** Returns the error for that of a function of the host. */
export function newError(name: string, message: string, code: string): Error {
  const type = classes[name];
  const error = type ? new type(message) : new DOMException(message, name);
  return code === '' ? error : Object.assign(error, { code });
}

/** Finishes the first run when the app's module has been evaluated. */
export function load(evaluated: Promise<void>, exports: Record<string, unknown>, needed: Trigger | ''): void {
  evaluated.then(
    () => {
      app.exports = exports;
      host.finish(needed === '' ? undefined : missingHandler(needed));
    },
    (error: unknown) => host.finish(describe(error)),
  );
}
