// A critical section keeps all events from an object, except those that it has caused itself.

import { carry } from '../core/context';
import { holdTimers, startTimer, stopTimer } from '../core/timers';
import { host } from './host';

/** How long a section may last, in milliseconds, and how many may be nested. */
const longest = 30_000;
const deepest = 64;

const later: (() => void)[] = [];

/** Calls a function after the current task has committed, before any event. */
export function afterCommit(f: () => void): void {
  later.push(f);
  host.objectAgain();
}

/** The node calls this. */
export function afterTask(): void {
  if (later.length > 1) host.objectAgain();
  later.shift()?.();
}

interface Section {
  /** Operations and timers with lower numbers wait. */
  operations: number;
  timers: number;
  /** The sections within it that have not begun. */
  waiting: (() => void)[];
}

/** The first one stands for all that is outside of sections. */
const open: Section[] = [{ operations: 0, timers: 0, waiting: [] }];

function beginNext(): void {
  open.at(-1)!.waiting.shift()?.();
}

async function run<T>(callback: () => T | Promise<T>): Promise<T> {
  const section: Section = { operations: host.objectBlock(), timers: holdTimers(), waiting: [] };
  open.push(section);
  const reason = 'the Durable Object was reset, because blockConcurrencyWhile() or a transaction has lasted 30 seconds';
  const timer = startTimer(() => host.objectAbort(reason), longest);
  try {
    return await callback();
  } finally {
    stopTimer(timer);
    const place = open.indexOf(section);
    open.splice(place, 1);
    open[place - 1]!.waiting.unshift(...section.waiting);
    const outer = open.at(-1)!;
    host.objectBlock(outer.operations);
    holdTimers(outer.timers);
    afterCommit(beginNext);
  }
}

/** Runs a callback in a section, after the current task and the sections that were asked for earlier. */
export function inSection<T>(callback: () => T | Promise<T>): Promise<T> {
  if (open.length > deepest) throw new Error('blockConcurrencyWhile() calls are nested too deeply.');
  return new Promise((resolve) => {
    open.at(-1)!.waiting.push(carry(() => resolve(run(callback))));
    afterCommit(beginNext);
  });
}
