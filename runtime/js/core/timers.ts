// setTimeout and its relatives. Timers end with their run.

import { carry } from './context';
import { report } from './errors';
import { host } from './host';
import { expose } from './idl';
import { cleanups, inHandler } from './run';

interface Timer {
  id: number;
  due: number;
  /** The interval, if the timer repeats. */
  every: number | undefined;
  callback: () => void;
  /** It doesn't keep a process alive. */
  weak?: boolean;
}

/** The timers that wait, with the one that is due first at the end. */
let waiting: Timer[] = [];
const active = new Map<number, Timer>();
let lastId = 0;

cleanups.push(() => {
  if (active.size === 0) return;
  waiting = [];
  active.clear();
});

/** Returns the index of the first timer that is due at a time, or earlier. */
function placeOf(due: number): number {
  let [low, high] = [0, waiting.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (waiting[middle].due > due) low = middle + 1;
    else high = middle;
  }
  return low;
}

function wakeForNext(): void {
  host.wakeAfter((waiting.at(-1)?.due ?? Infinity) - host.clock());
}

function schedule(timer: Timer, delay: number): void {
  timer.due = host.clock() + delay;
  waiting.splice(placeOf(timer.due), 0, timer);
  if (waiting.at(-1) === timer) wakeForNext();
}

/** Calls a function in a later task, and returns the id of its timer. */
export function startTimer(callback: () => void, delay: number, repeat = false): number {
  if (!inHandler()) throw new Error("a script can't set a timer while it loads: do that in a handler, such as fetch");
  const timer = { id: ++lastId, due: 0, every: repeat ? delay : undefined, callback: carry(callback) };
  active.set(timer.id, timer);
  schedule(timer, delay);
  return timer.id;
}

export function stopTimer(id: number): void {
  const timer = active.get(id);
  if (!timer) return;
  active.delete(id);
  const place = waiting.indexOf(timer, placeOf(timer.due));
  if (place < 0) return; // it is running
  waiting.splice(place, 1);
  if (place === waiting.length) wakeForNext();
}

let held: Timer[] = [];

/** Holds back the timers below an id, by default all so far, and lets the others run. It returns that id. */
export function holdTimers(below: number = lastId + 1): number {
  const all = [...waiting, ...held.filter((timer) => active.has(timer.id))].sort((a, b) => b.due - a.due || b.id - a.id);
  waiting = all.filter((timer) => timer.id >= below);
  held = all.filter((timer) => timer.id < below);
  wakeForNext();
  return below;
}

/** Says whether a process may exit before a timer is due. */
export function weakenTimer(id: number, weak: boolean): void {
  const timer = active.get(id);
  if (timer) timer.weak = weak;
}

/** Reports whether a timer keeps a process alive. */
export function hasTimers(): boolean {
  return waiting.some((timer) => !timer.weak);
}

/** The node calls this when the next timer is due. */
export function runTimer(): void {
  const timer = waiting.pop();
  if (!timer) return;
  try {
    timer.callback.call(undefined);
  } catch (error) {
    report(error);
  }
  if (timer.every === undefined) active.delete(timer.id);
  else if (active.has(timer.id)) schedule(timer, timer.every);
  wakeForNext();
}

function set(name: string, handler: unknown, delay: unknown, args: unknown[], repeat: boolean): number {
  if (typeof handler !== 'function') throw new TypeError(`${name} needs a function`);
  return startTimer(() => handler.apply(globalThis, args), Math.max((delay as number) | 0, 0), repeat);
}

export const timers = {
  setTimeout(handler: unknown, ...rest: unknown[]): number {
    return set('setTimeout', handler, rest[0], rest.slice(1), false);
  },
  setInterval(handler: unknown, ...rest: unknown[]): number {
    return set('setInterval', handler, rest[0], rest.slice(1), true);
  },
  setImmediate(handler: unknown, ...args: unknown[]): number {
    return set('setImmediate', handler, 0, args, false);
  },
  clearTimeout(id: unknown = 0): void {
    stopTimer((id as number) | 0);
  },
  clearInterval(id: unknown = 0): void {
    stopTimer((id as number) | 0);
  },
  clearImmediate(id: unknown = 0): void {
    stopTimer((id as number) | 0);
  },
};

expose(timers);
