// The queue of process.nextTick. In Node.js, it runs before the microtasks, but a callback that a
// microtask adds waits for all other microtasks. Streams rely on that: they begin to flow only when
// the code that connects them has run. In Workers, the callbacks are microtasks.

import { type Context, carry, current, within } from './context';
import { report } from './errors';
import { host } from './host';

const { process, modules } = host.settings();
const isNodeServer = process || modules?.includes('cloudflare:node');
const enqueue = queueMicrotask;

interface Tick {
  callback: () => void;
  context: Context;
  next: Tick | undefined;
}

const noArguments: unknown[] = [];

let first: Tick | undefined;
let last: Tick | undefined;
/** The node will call runTicks, or does so now. */
let requested = false;
let deferred = false;

/** Calls a function after the current code, and before the next task. */
export function nextTick(f: () => void): void {
  if (!isNodeServer) {
    enqueue(carry(f));
    return;
  }
  const tick: Tick = { callback: f, context: current, next: undefined };
  if (last) last.next = tick;
  else first = tick;
  last = tick;
  if (!requested) host.requestTicks();
  requested = true;
}

/** Lets the microtasks run first, as if the current code were one. */
export function deferTicks(): void {
  deferred = requested;
}

/** The node calls this before it runs the microtasks. */
export function runTicks(): void {
  if (deferred) {
    deferred = false;
    host.requestTicks();
    return;
  }
  try {
    while (first) {
      const { callback, context, next } = first;
      first = next;
      if (!next) last = undefined;
      try {
        if (context === undefined) callback();
        else within(context, callback, undefined, noArguments);
      } catch (error) {
        report(error);
      }
    }
  } finally {
    requested = first !== undefined; // report throws if the guest has no memory left
    if (requested) host.requestTicks();
  }
}
