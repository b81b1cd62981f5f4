// The global object, and the small objects that it has.

import { listeners, report } from '../core/errors';
import { host } from '../core/host';
import { asInterface, checkInternal, dictionary, required } from '../core/idl';
import { isProcess } from '../core/run';
import { startTimer, stopTimer } from '../core/timers';
import { ErrorEvent, PromiseRejectionEvent } from './event';
import { type AbortSignal, onAbort } from './signal';
import { defineHandlers, EventTarget, fire, globalTarget, hasListeners, signals } from './target';

// Libraries take WorkerGlobalScope for a sign of a browser's worker, so the class is not global.
class GlobalScope extends EventTarget {}

asInterface('ServiceWorkerGlobalScope', GlobalScope);
defineHandlers(GlobalScope, 'error', 'unhandledrejection');
Object.setPrototypeOf(globalThis, GlobalScope.prototype);
// The engine's own tag would hide that of the class.
Reflect.deleteProperty(globalThis, Symbol.toStringTag);

let reporting = false;

listeners.error = (error) => {
  // An error of a listener for errors is only printed.
  if (reporting || !hasListeners(globalTarget, 'error')) return true;
  reporting = true;
  try {
    return fire(globalTarget, new ErrorEvent('error', { cancelable: true, error, ...locate(error) }));
  } finally {
    reporting = false;
  }
};

listeners.rejection = (reason, promise) =>
  !hasListeners(globalTarget, 'unhandledrejection') ||
  fire(globalTarget, new PromiseRejectionEvent('unhandledrejection', { cancelable: true, promise, reason }));

/** Returns the message of a thrown value, and its place in the app's files if it has one. */
function locate(thrown: unknown): { message: string; filename?: string; lineno?: number; colno?: number } {
  if (Object(thrown) !== thrown) return { message: `Uncaught ${String(thrown)}` };
  try {
    if (thrown instanceof Error) {
      const [, filename, line, column] = /([^\s(]+):(\d+):(\d+)\)?$/m.exec(host.mapStack(`${thrown.stack ?? ''}`)) ?? [];
      return { message: `Uncaught ${thrown}`, filename, lineno: Number(line), colno: Number(column) };
    }
  } catch {
    // A getter of the error has thrown. The listeners still get the error itself.
  }
  return { message: 'Uncaught exception' };
}

export function reportError(error: unknown): void {
  required('reportError', arguments.length, 1);
  report(error);
}

export class Navigator {
  constructor(key: unknown = undefined) {
    checkInternal(key);
  }

  /** Libraries compare this name to choose the code that works here. */
  get userAgent(): string {
    return isProcess ? 'Node.js/22' : 'Cloudflare-Workers';
  }

  get hardwareConcurrency(): number {
    return 1;
  }

  get language(): string {
    return 'en';
  }

  get languages(): string[] {
    return ['en'];
  }
}

export const scheduler = {
  wait(milliseconds: number, options: { signal?: AbortSignal } | null = null): Promise<void> {
    return new Promise((resolve, reject) => {
      const { signal } = dictionary('the options of scheduler.wait', options);
      if (signal && signals.aborted(signal)) throw signal.reason;
      const timer = startTimer(
        () => {
          release?.();
          resolve();
        },
        Math.max(milliseconds | 0, 0),
      );
      const release =
        signal &&
        onAbort(signal, () => {
          stopTimer(timer);
          reject(signal.reason);
        });
    });
  },
};
