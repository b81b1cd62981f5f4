import { inspect } from '../console';
import { host } from '../core/host';
import { AbortSignal, type EventTarget } from '../events';
import { callbacksOf } from '../events/target';
import { callable } from './callable';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { abortError, checkFunction, nodeError, outOfRange } from './errors';

type Name = string | symbol;
type Listener = Callback & { listener?: Callback };

export const errorMonitor = Symbol('events.errorMonitor');
const captureRejectionSymbol = Symbol.for('nodejs.rejection');
const captures = Symbol('captures');
const limit = Symbol('limit');
const warned = Symbol('warned');

/** Its methods also work on objects whose constructor has not called this one. */
export class EventEmitter {
  /** Packages read this. As in Node.js, a single listener is not in an array. */
  declare _events: Record<Name, Listener | Listener[] | undefined> | undefined;
  declare _maxListeners: number | undefined;
  declare [captures]?: boolean;
  declare [warned]?: boolean;
  declare off: this['removeListener'];
  declare addListener: this['on'];

  constructor(options?: { captureRejections?: boolean }) {
    initEmitter(this, options);
  }

  on(name: Name, listener: Callback): this {
    return add(this, name, listener, false);
  }

  prependListener(name: Name, listener: Callback): this {
    return add(this, name, listener, true);
  }

  once(name: Name, listener: Callback): this {
    return this.on(name, onlyOnce(this, name, listener));
  }

  prependOnceListener(name: Name, listener: Callback): this {
    return this.prependListener(name, onlyOnce(this, name, listener));
  }

  removeListener(name: Name, listener: Callback): this {
    checkFunction('listener', listener);
    const list = listOf(this, name);
    const at = list.findLastIndex((l) => l === listener || l.listener === listener);
    if (at < 0) return this;
    store(this, name, list.toSpliced(at, 1));
    if (this._events!.removeListener) this.emit('removeListener', name, list[at].listener ?? listener);
    return this;
  }

  removeAllListeners(name?: Name): this {
    const names = name === undefined ? [...this.eventNames().filter((n) => n !== 'removeListener'), 'removeListener'] : [name];
    for (const each of names) {
      for (const listener of listOf(this, each).toReversed()) this.removeListener(each, listener);
    }
    return this;
  }

  emit(name: Name, ...args: unknown[]): boolean {
    if (name === 'error' && this._events?.[errorMonitor]) this.emit(errorMonitor, ...args);
    const list = listOf(this, name);
    if (list.length === 0 && name === 'error') throw unhandled(args[0]);
    for (let n = 0; n < list.length; n++) {
      const result = list[n].apply(this, args);
      if (this[captures] && result) capture(this, result as PromiseLike<unknown>, name, args);
    }
    return list.length > 0;
  }

  listeners(name: Name): Callback[] {
    return listOf(this, name).map((l) => l.listener ?? l);
  }

  rawListeners(name: Name): Callback[] {
    return [...listOf(this, name)];
  }

  listenerCount(name: Name, listener?: Callback): number {
    const list = listOf(this, name);
    return listener ? list.filter((l) => l === listener || l.listener === listener).length : list.length;
  }

  eventNames(): Name[] {
    return Reflect.ownKeys(this._events ?? {});
  }

  setMaxListeners(count: number): this {
    if (typeof count !== 'number' || !(count >= 0)) throw outOfRange('setMaxListeners', '>= 0', count);
    this._maxListeners = count;
    return this;
  }

  getMaxListeners(): number {
    return this._maxListeners ?? events.defaultMaxListeners;
  }
}

Object.assign(EventEmitter.prototype, { addListener: EventEmitter.prototype.on, off: EventEmitter.prototype.removeListener });

export function initEmitter(emitter: EventEmitter, options?: { captureRejections?: boolean }): void {
  if (!Object.hasOwn(emitter, '_events')) emitter._events = Object.create(null);
  if (options?.captureRejections || EventEmitter.prototype[captures]) emitter[captures] = true;
}

const none: Listener[] = [];

/** Returns the listeners of an event. No list ever changes, so emit needs no copy. */
function listOf(emitter: EventEmitter, name: Name): readonly Listener[] {
  const found = emitter._events?.[name];
  return typeof found === 'function' ? [found] : (found ?? none);
}

function store(emitter: EventEmitter, name: Name, list: Listener[]): void {
  emitter._events ??= Object.create(null);
  if (list.length === 0) delete emitter._events![name];
  else emitter._events![name] = list.length === 1 ? list[0] : list;
}

function add<T extends EventEmitter>(emitter: T, name: Name, listener: Listener, first: boolean): T {
  checkFunction('listener', listener);
  if (emitter._events?.newListener) emitter.emit('newListener', name, listener.listener ?? listener);
  const list = listOf(emitter, name);
  store(emitter, name, list.toSpliced(first ? 0 : list.length, 0, listener));
  const most = emitter._maxListeners ?? events.defaultMaxListeners;
  if (most > 0 && list.length >= most && !emitter[warned]) {
    emitter[warned] = true;
    host.print(
      2,
      `MaxListenersExceededWarning: ${String(name)} has more than ${most} listeners; setMaxListeners raises the limit`,
    );
  }
  return emitter;
}

function onlyOnce(emitter: EventEmitter, name: Name, listener: Callback): Listener {
  checkFunction('listener', listener);
  let called = false;
  const wrapper: Listener = (...args) => {
    if (called) return undefined;
    called = true;
    emitter.removeListener(name, wrapper);
    return listener.apply(emitter, args);
  };
  wrapper.listener = listener;
  return wrapper;
}

function unhandled(error: unknown): Error {
  if (error instanceof Error) return error;
  return Object.assign(nodeError(Error, 'ERR_UNHANDLED_ERROR', `Unhandled error. (${inspect(error)})`), { context: error });
}

function capture(emitter: EventEmitter, result: PromiseLike<unknown>, name: Name, args: unknown[]): void {
  try {
    const { then } = result;
    if (typeof then === 'function') then.call(result, undefined, (error) => nextTick(() => rejected(emitter, error, name, args)));
  } catch (error) {
    emitter.emit('error', error);
  }
}

function rejected(emitter: EventEmitter, error: unknown, name: Name, args: unknown[]): void {
  const handler: unknown = Reflect.get(emitter, captureRejectionSymbol);
  if (typeof handler === 'function') {
    handler.call(emitter, error, name, ...args);
    return;
  }
  emitter[captures] = false; // a listener for errors that fails itself must not be called again
  try {
    emitter.emit('error', error);
  } finally {
    emitter[captures] = true;
  }
}

interface Target {
  addEventListener(name: string, listener: Callback): void;
  removeEventListener(name: string, listener: Callback): void;
}

/** Adds a listener to either kind of source, and returns the function that removes it. */
export function listen(source: EventEmitter | Target, name: Name, listener: Callback): () => void {
  if ('on' in source) {
    source.on(name, listener);
    return () => void source.removeListener(name, listener);
  }
  source.addEventListener(name as string, listener);
  return () => source.removeEventListener(name as string, listener);
}

/** Calls fail for an error of an emitter or the abort of a signal, until the result is called. */
function listenForFailure(
  source: EventEmitter | Target,
  name: Name,
  signal: AbortSignal | undefined,
  fail: Callback,
): () => void {
  if (signal?.aborted) throw abortError(signal);
  const stopErrors = 'on' in source && name !== 'error' ? listen(source, 'error', fail) : undefined;
  const stopAborts = signal && listen(signal, 'abort', () => fail(abortError(signal)));
  return () => {
    stopErrors?.();
    stopAborts?.();
  };
}

function once(source: EventEmitter | Target, name: Name, options?: { signal?: AbortSignal }): Promise<unknown[]> {
  return new Promise((resolve, reject) => {
    const settle = (how: Callback, value: unknown): void => {
      for (const stop of stops) stop();
      how(value);
    };
    const stops = [
      listenForFailure(source, name, options?.signal, (error) => settle(reject, error)),
      listen(source, name, (...args) => settle(resolve, args)),
    ];
  });
}

function on(
  source: EventEmitter | Target,
  name: Name,
  options?: { signal?: AbortSignal; close?: Name[] },
): AsyncIterableIterator<unknown[]> {
  type Result = IteratorResult<unknown[]>;
  const done: Result = { value: undefined, done: true };
  const ready: Result[] = [];
  const waiting: PromiseWithResolvers<Result>[] = [];
  let failure: { error: unknown } | undefined;
  let ended = false;
  const end = (): void => {
    ended = true;
    for (const stop of stops) stop();
    for (const waiter of waiting.splice(0)) waiter.resolve(done);
  };
  const stops = [
    listenForFailure(source, name, options?.signal, (error) => {
      if (waiting.length > 0) waiting.shift()!.reject(error);
      else failure = { error };
      end();
    }),
    listen(source, name, (...value) => {
      if (waiting.length > 0) waiting.shift()!.resolve({ value, done: false });
      else ready.push({ value, done: false });
    }),
    ...(options?.close ?? []).map((last) => listen(source, last, end)),
  ];
  return {
    next(): Promise<Result> {
      if (ready.length > 0) return Promise.resolve(ready.shift()!);
      const failed = failure;
      failure = undefined;
      if (ended) return failed ? Promise.reject(failed.error) : Promise.resolve(done);
      waiting.push(Promise.withResolvers());
      return waiting.at(-1)!.promise;
    },
    return(): Promise<Result> {
      end();
      return Promise.resolve(done);
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

function getEventListeners(source: EventEmitter | EventTarget, name: Name): unknown[] {
  return 'listeners' in source ? source.listeners(name) : callbacksOf(source, name as string);
}

/** An EventTarget only remembers its limit, and never warns. */
type Limited = Target & { [limit]?: number };

const statics = {
  defaultMaxListeners: 10,
  errorMonitor,
  captureRejectionSymbol,
  once,
  on,
  getEventListeners,
  listenerCount: (source: EventEmitter | EventTarget, name: Name): number => getEventListeners(source, name).length,

  getMaxListeners(source: EventEmitter | Limited): number {
    if ('on' in source) return source.getMaxListeners();
    return source[limit] ?? (source instanceof AbortSignal ? 0 : events.defaultMaxListeners);
  },

  setMaxListeners(count: number, ...sources: (EventEmitter | Limited)[]): void {
    if (sources.length === 0) events.defaultMaxListeners = count;
    for (const source of sources) {
      if ('on' in source) source.setMaxListeners(count);
      else source[limit] = count;
    }
  },

  addAbortListener(signal: AbortSignal, listener: Callback): object {
    if (signal.aborted) nextTick(listener);
    return { [Symbol.dispose ?? Symbol.for('Symbol.dispose')]: listen(signal, 'abort', listener) };
  },
};

const events: typeof statics = Object.assign(callable('EventEmitter', EventEmitter, initEmitter), statics);

// The default also applies to emitters whose constructor has not called ours.
Object.defineProperty(events, 'captureRejections', {
  enumerable: true,
  configurable: true,
  get: () => EventEmitter.prototype[captures] ?? false,
  set: (value) => void Reflect.set(EventEmitter.prototype, captures, value),
});

export default Object.assign(events, { EventEmitter: events });
