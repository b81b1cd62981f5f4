// The target of a WeakRef must last until the microtasks have run, but the engine frees it with its
// last reference. undici's fetch would lose its response.

import { nextTick } from '../core/ticks';

const [kept, { deref }, enqueue] = [new Set<unknown>(), WeakRef.prototype, queueMicrotask];

const Plain = WeakRef;

/** Returns a function that gives the target until its last reference has gone, even in this task. */
export const weakly = <T extends object>(target: T): (() => T | undefined) => deref.bind(new Plain(target));

function keep(target: unknown): void {
  if (kept.size === 0) enqueue(() => nextTick(() => kept.clear()));
  kept.add(target);
}

globalThis.WeakRef = new Proxy(WeakRef, {
  construct(type, args, subclass): object {
    keep(args[0]);
    return Reflect.construct(type, args, subclass);
  },
});

Object.assign(WeakRef.prototype, {
  constructor: WeakRef,
  deref(this: unknown): unknown {
    const target = deref.call(this);
    keep(target);
    return target;
  },
});
