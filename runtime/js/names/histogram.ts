// The histograms of node:perf_hooks.

import { host } from '../core/host';
import { checkInteger, outOfRange } from '../node/errors';
import { Timeout } from '../node/timers';

/** Counts values by their first four digits, so that its size is bounded. */
class Histogram {
  readonly exceeds = 0;
  readonly #counts = new Map<number, number>();
  /** The time of the last call of recordDelta, in milliseconds. */
  protected last: number | undefined;

  record(given: number | bigint): void {
    const value = typeof given === 'bigint' ? Number(given) : given;
    checkInteger('val', value, 1, Number.MAX_SAFE_INTEGER);
    this.#add(Number(value.toPrecision(4)), 1);
  }

  recordDelta(): void {
    const now = host.clock();
    if (this.last !== undefined) this.record(Math.max(1, Math.round((now - this.last) * 1e6)));
    this.last = now;
  }

  add(other: Histogram): void {
    for (const [value, count] of other.#counts) this.#add(value, count);
  }

  reset(): void {
    this.#counts.clear();
    this.last = undefined;
  }

  get count(): number {
    return this.#sum(() => 1);
  }

  get min(): number {
    return this.#counts.keys().reduce((a, b) => Math.min(a, b), 2 ** 63);
  }

  get max(): number {
    return this.#counts.keys().reduce((a, b) => Math.max(a, b), 0);
  }

  get mean(): number {
    return this.#sum((value) => value) / this.count;
  }

  get stddev(): number {
    const { mean, count } = this;
    return Math.sqrt(this.#sum((value) => (value - mean) ** 2) / count);
  }

  percentile(percent: number): number {
    if (!(percent > 0 && percent <= 100)) throw outOfRange('percentile', '> 0 && <= 100', percent);
    let left = Math.round((percent / 100) * this.count);
    for (const value of Float64Array.from(this.#counts.keys()).sort()) {
      left -= this.#counts.get(value)!;
      if (left <= 0) return value;
    }
    return 0;
  }

  #add(value: number, count: number): void {
    this.#counts.set(value, (this.#counts.get(value) ?? 0) + count);
  }

  #sum(term: (value: number) => number): number {
    return this.#counts.entries().reduce((sum, [value, count]) => sum + term(value) * count, 0);
  }
}

/** Records the nanoseconds between the calls of a timer that doesn't keep the process alive. */
class IntervalHistogram extends Histogram {
  #timer: Timeout | undefined;

  constructor(private readonly resolution: number) {
    super();
  }

  enable(): boolean {
    if (this.#timer) return false;
    this.last = undefined;
    this.#timer = new Timeout(() => this.recordDelta(), this.resolution, [], true).unref();
    return true;
  }

  disable(): boolean {
    const closed = this.#timer?.close();
    this.#timer = undefined;
    return closed !== undefined;
  }
}

export const createHistogram = (): object => new Histogram();

export function monitorEventLoopDelay({ resolution = 10 } = {}): object {
  checkInteger('options.resolution', resolution, 1, 2 ** 31 - 1);
  return new IntervalHistogram(resolution);
}
