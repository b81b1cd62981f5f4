// AsyncLocalStorage. Promises carry its context with the help of quickjs/carry.go.

import { type Callback, type Context, carry, current, enter, within } from '../core/context';
import { isProcess } from '../core/run';
import { checkFunction, notImplemented } from './errors';

enter(new Map());

const enqueue = queueMicrotask;
Object.assign(globalThis, { queueMicrotask: (f: () => void): void => enqueue(carry(f)) });

/** The bundler of version 0.3 has rewritten async functions. This is the source of a function that runs one. */
const runAsync = `((self, args, body) => new Promise((resolve, reject) => {
  const steps = body.apply(self, args);
  const resume = (how) => (given) => {
    try {
      const { done, value } = steps[how](given);
      done ? resolve(value) : Promise.resolve(value).then(resume("next"), resume("throw"));
    } catch (error) { reject(error); }
  };
  resume("next")();
}))`.replace(/\n */g, ' ');

// Some apps send the text of a function to browsers, which lack the bundler's helper.
const { toString: textOf } = Function.prototype;
Object.assign(Function.prototype, {
  toString(this: unknown): string {
    return textOf.call(this).replace(/\b__async\d*(?=\()/g, runAsync);
  },
});

function bindTo(context: Context, f: Callback, self?: unknown): Callback {
  checkFunction('fn', f);
  function bound(this: unknown, ...args: unknown[]): unknown {
    return within(context, f, self ?? this, args);
  }
  return Object.defineProperty(bound, 'length', { value: f.length });
}

class AsyncLocalStorage {
  readonly name: string;
  readonly #fallback: unknown;

  constructor(options?: { name?: string; defaultValue?: unknown }) {
    this.name = `${options?.name ?? ''}`;
    this.#fallback = options?.defaultValue;
  }

  static bind(f: Callback): Callback {
    return bindTo(current, f);
  }

  static snapshot(): Callback {
    return bindTo(current, (f: Callback, ...args: unknown[]) => f(...args));
  }

  getStore(): unknown {
    return current?.has(this) ? current.get(this) : this.#fallback;
  }

  run(store: unknown, f: Callback, ...args: unknown[]): unknown {
    checkFunction('callback', f);
    return within(new Map(current).set(this, store), f, undefined, args);
  }

  exit(f: Callback, ...args: unknown[]): unknown {
    return this.run(undefined, f, ...args);
  }

  // Both change the context of code that has not asked for it, so Workers lack them.
  enterWith(store: unknown): void {
    if (!isProcess) throw notImplemented('enterWith()');
    enter(new Map(current).set(this, store));
  }

  disable(): void {
    if (!isProcess) throw notImplemented('disable()');
    this.enterWith(undefined);
  }
}

class AsyncResource {
  readonly #context = current;

  static bind(f: Callback, _type?: string, self?: unknown): Callback {
    return bindTo(current, f, self);
  }

  bind(f: Callback, self?: unknown): Callback {
    return bindTo(this.#context, f, self);
  }

  runInAsyncScope(f: Callback, self?: unknown, ...args: unknown[]): unknown {
    return within(this.#context, f, self, args);
  }

  /** There are no hooks to tell. */
  emitDestroy(): this {
    return this;
  }
}

export default { AsyncLocalStorage, AsyncResource };
