// The further exports of node:perf_hooks.

import type { Callback } from '../core/context';
import { performance } from '../events';
import { Performance, PerformanceEntry, PerformanceMark, PerformanceMeasure } from '../events/performance';
import { checkFunction, nodeError } from '../node/errors';
import { soon } from '../node/tasks';
import { createHistogram, monitorEventLoopDelay } from './histogram';
import { timeNetwork } from './timing';

const observers = new Set<PerformanceObserver>();

/** As the standard says, it accepts the types that it doesn't support, and gets no such entries. */
class PerformanceObserver {
  static readonly supportedEntryTypes = Object.freeze(['http', 'mark', 'measure', 'net']);

  readonly #callback: Callback;
  #types: string[] = [];
  #waiting: PerformanceEntry[] = [];

  static {
    for (const type of ['mark', 'measure'] as const) {
      const create: Callback = Performance.prototype[type];
      Object.assign(Performance.prototype, {
        [type](...args: unknown[]): PerformanceEntry {
          const entry = create.apply(this, args) as PerformanceEntry;
          PerformanceObserver.#deliver(entry);
          return entry;
        },
      });
    }
  }

  static #deliver(entry: PerformanceEntry): void {
    for (const observer of observers) if (observer.#types.includes(entry.entryType)) observer.#queue(entry);
  }

  constructor(callback: Callback) {
    checkFunction('callback', callback);
    this.#callback = callback;
  }

  observe({ entryTypes, type, buffered }: { entryTypes?: string[]; type?: string; buffered?: boolean } = {}): void {
    if (!entryTypes && !type) throw nodeError(TypeError, 'ERR_MISSING_ARGS', 'observe needs the option entryTypes or type');
    this.#types = [...(entryTypes ?? [...this.#types, type!])];
    observers.add(this);
    for (const one of this.#types) timeNetwork(one, PerformanceObserver.#deliver);
    if (type && buffered) for (const entry of performance.getEntriesByType(type)) this.#queue(entry);
  }

  takeRecords(): PerformanceEntry[] {
    return this.#waiting.splice(0);
  }

  disconnect(): void {
    observers.delete(this);
    this.#types = [];
    this.#waiting = [];
  }

  #queue(entry: PerformanceEntry): void {
    if (this.#waiting.push(entry) > 1) return;
    soon(() => {
      if (this.#waiting.length > 0) this.#callback(new PerformanceObserverEntryList(this.takeRecords()), this);
    });
  }
}

class PerformanceObserverEntryList {
  constructor(private readonly entries: PerformanceEntry[]) {}

  getEntries(): PerformanceEntry[] {
    return this.entries.toSorted((a, b) => a.startTime - b.startTime);
  }

  getEntriesByType(type: string): PerformanceEntry[] {
    return this.getEntries().filter((entry) => entry.entryType === type);
  }

  getEntriesByName(name: string, type?: string): PerformanceEntry[] {
    return (type ? this.getEntriesByType(type) : this.getEntries()).filter((entry) => entry.name === name);
  }
}

export default {
  ...{ Performance, PerformanceEntry, PerformanceMark, PerformanceMeasure, PerformanceObserver, PerformanceObserverEntryList },
  createHistogram,
  monitorEventLoopDelay,
};
