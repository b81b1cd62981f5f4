// Errors that no script catches.

import { explainAbsence } from './absent';
import { host } from './host';
import { isA } from './realms';

/** Returns the text of anything that was thrown. Errors have their stack, with the app's own lines. */
export function describe(thrown: unknown, depth = 0): string {
  try {
    if (!isA(thrown, Error)) {
      return typeof thrown === 'object' && thrown !== null ? JSON.stringify(thrown) : String(thrown);
    }
    const head = thrown.message === '' ? thrown.name : `${thrown.name}: ${thrown.message}`;
    const stack = typeof thrown.stack === 'string' ? host.mapStack(thrown.stack) : '';
    const frames = stack.search(/^ {4}at /m); // the stack has the name and message that the error had at first
    const text = frames < 0 ? head : `${head}\n${stack.slice(frames)}`;
    return thrown.cause === undefined || depth === 5 ? text : `${text}\ncaused by ${describe(thrown.cause, depth + 1)}`;
  } catch {
    return "a value that can't be shown";
  }
}

/** Returns the messages in such a text on one line, without the stacks. */
export function summarize(text: string): string {
  return text
    .split('\n', 500)
    .filter((line) => line.trim() !== '' && !line.startsWith('    at '))
    .map((line) => line.trim())
    .join(' ');
}

interface CallSite {
  getFileName(): string | null;
  getFunctionName(): string | null;
  getLineNumber(): number;
  getColumnNumber(): number;
  getFunction(): { lineNumber?: number; columnNumber?: number } | null;
}

/** The older engine knows no place in a function that only returns a property. It then gives column 1 of its line. */
function columnOfFunction(site: CallSite): number {
  const f = site.getFunction();
  return f?.lineNumber === site.getLineNumber() ? f.columnNumber || 1 : 1;
}

// The engine's own stacks lack the message, and many apps log only the stack. The library's frames
// would fill the limit.
Object.assign(Error, {
  stackTraceLimit: 20,
  prepareStackTrace(error: Error, sites: CallSite[]): string {
    if (error instanceof ReferenceError) explainAbsence(error);
    let stack = error.message ? `${error.name}: ${error.message}` : `${error.name ?? 'Error'}`;
    for (const site of sites) {
      const file = site.getFileName();
      if (!file || file === 'wasmatrix.js') continue;
      const column = site.getColumnNumber();
      const place = `${file}:${site.getLineNumber()}:${column === 1 ? columnOfFunction(site) : column}`;
      const name = site.getFunctionName();
      stack += name ? `\n    at ${name} (${place})` : `\n    at ${place}`;
    }
    return stack;
  },
});

/** The events of the global object replace these. Each returns false if the script has handled the error. */
export const listeners = {
  error: (_thrown: unknown): boolean => true,
  rejection: (_reason: unknown, _promise: Promise<unknown>): boolean => true,
};

/** Reports an error of a callback, such as a timer's. The run goes on. */
export function report(thrown: unknown): void {
  if (listeners.error(thrown)) host.print(2, `Uncaught ${describe(thrown)}`);
}

/** The node calls this for a promise that was rejected in a task, and has no handler at its end. */
export function unhandled(promise: Promise<unknown>, reason: unknown): void {
  if (listeners.rejection(reason, promise)) host.print(2, `Uncaught (in promise) ${describe(reason)}`);
}
