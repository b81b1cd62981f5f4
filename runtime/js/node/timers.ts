// Timers as objects, and as promises.

import { startTimer, stopTimer, weakenTimer } from '../core/timers';
import type { AbortSignal } from '../events';
import { type Callback, carry } from '../core/context';
import { host } from '../core/host';
import { abortError, checkFunction } from './errors';
import { listen } from './events';

export class Timeout {
  /** Next.js gives timers the same value, so that no immediate runs between them. Here, that holds without it. */
  _idleStart: number = Math.trunc(host.clock());
  readonly #start: () => number;
  #id: number;
  #closed = false;
  #referenced = true;

  constructor(callback: Callback, delay: unknown, args: unknown[], repeat: boolean) {
    checkFunction('callback', callback);
    const call = carry(() => void callback.apply(this, args));
    this.#start = () => startTimer(call, Math.max((delay as number) | 0, 0), repeat);
    this.#id = this.#start();
  }

  #refer(referenced: boolean): this {
    this.#referenced = referenced;
    weakenTimer(this.#id, !referenced);
    return this;
  }

  ref(): this {
    return this.#refer(true);
  }

  unref(): this {
    return this.#refer(false);
  }

  hasRef(): boolean {
    return this.#referenced;
  }

  refresh(): this {
    stopTimer(this.#id);
    if (!this.#closed) this.#id = this.#start();
    return this.#refer(this.#referenced);
  }

  close(): this {
    this.#closed = true;
    stopTimer(this.#id);
    return this;
  }

  /** The global clearTimeout takes this number. */
  [Symbol.toPrimitive](): number {
    return this.#id;
  }
}

function clear(timer: unknown): void {
  if (timer instanceof Timeout) timer.close();
  else stopTimer(Number(timer));
}

type Options = { signal?: AbortSignal; ref?: boolean };

function wait<T>(delay?: number, value?: T, { signal, ref }: Options = {}): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw abortError(signal);
    const ring = (): void => {
      stop?.();
      resolve(value);
    };
    const timer = new Timeout(ring, delay, [], false);
    if (ref === false) timer.unref();
    const abort = (): void => {
      timer.close();
      reject(abortError(signal));
    };
    const stop = signal && listen(signal, 'abort', abort);
  });
}

export const promises = {
  setTimeout: wait,
  setImmediate: (value?: unknown, options?: Options) => wait(0, value, options),
  async *setInterval(delay?: number, value?: unknown, options?: Options): AsyncGenerator<unknown> {
    for (;;) yield await wait(delay, value, options);
  },
  scheduler: { wait: (delay: number, options?: Options) => wait(delay, undefined, options), yield: () => wait() },
};

const promisified = Symbol.for('nodejs.util.promisify.custom');

export default {
  setTimeout: Object.assign((f: Callback, delay?: number, ...args: unknown[]) => new Timeout(f, delay, args, false), {
    [promisified]: promises.setTimeout,
  }),
  setImmediate: Object.assign((f: Callback, ...args: unknown[]) => new Timeout(f, 0, args, false), {
    [promisified]: promises.setImmediate,
  }),
  setInterval: (f: Callback, delay?: number, ...args: unknown[]) => new Timeout(f, delay, args, true),
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
  promises,
};
