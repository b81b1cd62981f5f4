// ctx.exports, and exports of cloudflare:workers: stubs for the entrypoints of the script itself.
// Their calls stay within the guest.

import { structuredClone } from '../clone';
import type { Callback } from '../core/context';
import { app, ExecutionContext, env, loopbacks } from '../core/run';
import { Request, type RequestInfo, type RequestInit } from '../http';

type Entrypoint = Record<string, Callback | undefined>;

/** Data is copied. Functions, streams and the like are passed as they are. */
function passed(value: unknown): unknown {
  const prototype = Object.getPrototypeOf(value ?? 0);
  if (prototype !== Object.prototype && prototype !== Array.prototype) return value;
  try {
    return structuredClone(value);
  } catch (error) {
    if ((error as Error).name === 'DataCloneError') return value;
    throw error;
  }
}

async function call(name: string, props: object, method: string, given: unknown[]): Promise<unknown> {
  const exported = app.exports[name] as Entrypoint | (new (...args: unknown[]) => Entrypoint);
  const ctx = Object.assign(new ExecutionContext(), { props });
  const target = typeof exported === 'function' ? new exported(ctx, env) : exported;
  const args = method === 'fetch' ? [new Request(given[0] as RequestInfo, given[1] as RequestInit)] : given.map(passed);
  if (typeof target[method] !== 'function') throw new TypeError(`The RPC receiver does not implement the method "${method}".`);
  return passed(await (target === exported ? target[method](args[0], env, ctx) : target[method](...args)));
}

function stubOf(name: string, props: object = {}): object {
  return new Proxy((options?: { props?: object }) => stubOf(name, options?.props), {
    get: (_, key) =>
      typeof key === 'symbol' || key === 'then' || key === 'toJSON'
        ? undefined
        : (...args: unknown[]) => call(name, props, key, args),
  });
}

const has = (_: object, name: string | symbol): boolean => typeof name === 'string' && name in app.exports;
Object.setPrototypeOf(
  loopbacks,
  new Proxy({}, { has, get: (none, name) => (has(none, name) ? stubOf(name as string) : Reflect.get(none, name)) }),
);
Object.defineProperty(ExecutionContext.prototype, 'exports', { value: loopbacks });
