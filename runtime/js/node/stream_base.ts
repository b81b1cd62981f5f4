// What readable and writable streams share: how they begin, fail and close.

import type { AbortSignal } from '../events';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { abortError, checkSignal, invalidValue, nodeError } from './errors';
import { EventEmitter, initEmitter, listen } from './events';
import type { ReadableState } from './stream_readable';
import type { WritableState } from './stream_writable';

export type Done = (error?: unknown) => void;

type Method = 'construct' | 'destroy' | 'read' | 'write' | 'writev' | 'final' | 'transform' | 'flush';
type Flag = 'objectMode' | 'readableObjectMode' | 'writableObjectMode' | 'emitClose' | 'autoDestroy' | 'decodeStrings';

export interface Options extends Partial<Record<Method, Callback> & Record<Flag, boolean>> {
  highWaterMark?: number;
  readableHighWaterMark?: number;
  writableHighWaterMark?: number;
  encoding?: string;
  defaultEncoding?: string;
  signal?: AbortSignal;
  captureRejections?: boolean;
  allowHalfOpen?: boolean;
  readable?: boolean;
  writable?: boolean;
}

export const highWaterMarks = { bytes: 64 << 10, objects: 16 };

/** The state of one side. Packages read its fields, so they have the names that Node.js uses. */
export class State {
  readonly objectMode: boolean;
  highWaterMark: number;
  readonly emitClose: boolean;
  readonly autoDestroy: boolean;
  /** The bytes or objects that wait. */
  length = 0;
  constructed = true;
  destroyed = false;
  closed = false;
  closeEmitted = false;
  errored: unknown = null;
  errorEmitted = false;
  /** The app has assigned false to readable or writable. */
  declare turnedOff?: boolean;

  constructor(options: Options, side: 'readable' | 'writable', isDuplex: boolean) {
    this.objectMode = Boolean(options.objectMode || options[`${side}ObjectMode`]);
    const fallback = this.objectMode ? highWaterMarks.objects : highWaterMarks.bytes;
    this.highWaterMark = options.highWaterMark ?? (isDuplex ? options[`${side}HighWaterMark`] : undefined) ?? fallback;
    if (!Number.isInteger(this.highWaterMark) || this.highWaterMark < 0)
      throw invalidValue('options.highWaterMark', this.highWaterMark);
    this.emitClose = options.emitClose !== false;
    this.autoDestroy = options.autoDestroy !== false;
  }
}

/** The base of all streams. Old packages extend it directly, and only emit data and end. */
export class Stream extends EventEmitter {
  declare _readableState?: ReadableState;
  declare _writableState?: WritableState;
  declare _construct?: (done: Done) => void;

  pipe<T extends Sink>(target: T, options?: { end?: boolean }): T {
    const source = this as { pause?(): void; resume?(): void };
    const stopAll = (): unknown => stops.map((stop) => stop());
    const failed = (emitter: EventEmitter) => (error: unknown) => {
      stopAll();
      if (emitter.listenerCount?.('error') === 0) throw error;
    };
    const stops = [
      listen(this, 'data', (chunk) => target.write(chunk) === false && source.pause?.()),
      listen(target, 'drain', () => source.resume?.()),
      listenFirst(this, 'error', failed(this)),
      listenFirst(target, 'error', failed(target)),
    ];
    if (options?.end !== false && !isOutput(target)) {
      let ended = false; // end may emit close at once
      const onlyFirst = (method: 'end' | 'destroy') => () => {
        if (ended) return;
        ended = true;
        target[method]?.();
      };
      stops.push(listen(this, 'end', onlyFirst('end')), listen(this, 'close', onlyFirst('destroy')));
    }
    stops.push(listen(this, 'end', stopAll), listen(this, 'close', stopAll), listen(target, 'close', stopAll));
    target.emit('pipe', this);
    return target;
  }
}

export interface Sink extends EventEmitter {
  write(chunk: unknown): boolean;
  end?(): unknown;
  destroy?(error?: unknown): unknown;
  writableNeedDrain?: boolean;
}

/** Like listen, but the listener runs before the others. Old emitters lack the method for that. */
export function listenFirst(emitter: EventEmitter, name: string, listener: Callback): () => void {
  if (emitter.prependListener) emitter.prependListener(name, listener);
  else emitter.on(name, listener);
  return () => void emitter.removeListener(name, listener);
}

/** A stream with at least one side. */
export class Closable extends Stream {
  destroy(error?: unknown, callback?: Done): this {
    if (stateOf(this).destroyed) {
      callback?.();
      return this;
    }
    noteError(this, error);
    update(this, { destroyed: true });
    this._writableState?.abandon();
    if (stateOf(this).constructed) close(this, error, callback);
    else this.once(constructed, () => close(this, error, callback));
    return this;
  }

  _destroy(error: unknown, done: Done): void {
    done(error);
  }

  [Symbol.for('nodejs.rejection')](error: unknown): void {
    this.destroy(error);
  }

  get destroyed(): boolean {
    return stateOf(this)?.destroyed ?? false;
  }

  set destroyed(destroyed: boolean) {
    update(this, { destroyed });
  }

  get closed(): boolean {
    return stateOf(this)?.closed ?? false;
  }

  get errored(): unknown {
    return stateOf(this)?.errored ?? null;
  }
}

/** The event after _construct. */
export const constructed = Symbol('constructed');

function stateOf(stream: Stream): State {
  return (stream._readableState ?? stream._writableState)!;
}

function update(stream: Stream, fields: Partial<State>): void {
  if (stream._readableState) Object.assign(stream._readableState, fields);
  if (stream._writableState) Object.assign(stream._writableState, fields);
}

/** Finishes the constructor of a stream that has its states. */
export function initStream(stream: Closable, options: Options, methods: Method[]): void {
  initEmitter(stream, options);
  for (const name of ['construct', 'destroy', ...methods] as const) {
    if (typeof options[name] === 'function') Reflect.set(stream, `_${name}`, options[name]);
  }
  if (options.signal) addAbortSignal(options.signal, stream);
  if (!stream._construct) return;
  update(stream, { constructed: false });
  nextTick(() =>
    callHook(stream, stream._construct!, [], (error) => {
      update(stream, { constructed: true });
      if (error) fail(stream, error);
      stream.emit(constructed);
    }),
  );
}

export function addAbortSignal<T extends Closable>(signal: AbortSignal, stream: T): T {
  checkSignal(signal);
  const abort = (): void => void stream.destroy(abortError(signal));
  if (signal.aborted) abort();
  else stream.once('close', listen(signal, 'abort', abort));
  return stream;
}

export const calledTwice = (): Error => nodeError(Error, 'ERR_MULTIPLE_CALLBACK', 'Callback called multiple times');

/** Calls a method that a subclass implements. done gets what it reports or throws, once. */
export function callHook(stream: Closable, hook: Callback, args: unknown[], done: Done): void {
  let called = false;
  const once: Done = (error) => {
    if (called) return fail(stream, error ?? calledTwice());
    called = true;
    done(error);
  };
  try {
    hook.call(stream, ...args, once);
  } catch (error) {
    once(error);
  }
}

export function noteError(stream: Stream, error: unknown): void {
  if (error && !stateOf(stream).errored) update(stream, { errored: error });
}

function emitError(stream: Stream, error: unknown): void {
  if (stateOf(stream).errorEmitted) return;
  update(stream, { errorEmitted: true });
  stream.emit('error', error);
}

/** Reports an error of a stream, and destroys the stream unless its options forbid that. */
export function fail(stream: Closable, error: unknown, emitsNow = false): void {
  const state = stateOf(stream);
  if (state.destroyed) return;
  if (state.autoDestroy) return void stream.destroy(error);
  noteError(stream, error);
  if (emitsNow) emitError(stream, error);
  else nextTick(() => emitError(stream, error));
}

function close(stream: Closable, reason: unknown, callback?: Done): void {
  callHook(stream, stream._destroy, [reason || null], (error) => {
    noteError(stream, error);
    update(stream, { closed: true });
    callback?.(error);
    nextTick(() => {
      if (error) emitError(stream, error);
      update(stream, { closeEmitted: true });
      if (stateOf(stream).emitClose) stream.emit('close');
    });
  });
}

/** Destroys a stream after both of its sides have ended. */
export function closeIfDone(stream: Closable): void {
  const { _readableState: reading, _writableState: writing } = stream;
  const hasRead = !reading || reading.endEmitted || reading.turnedOff;
  const hasWritten = !writing || writing.finished || writing.turnedOff;
  if (stateOf(stream).autoDestroy && hasRead && hasWritten) stream.destroy();
}

/** Destroys a stream of any age. The oldest ones have only the method close, or only events. */
export function discard(stream: Stream & Partial<Record<'destroy' | 'close', Callback>>, error: unknown): void {
  if (Reflect.get(stream, 'destroyed')) return;
  // After an AbortError, a server can still answer its request. A client's response gets no error,
  // because its request would emit that, too.
  if ('_consuming' in stream) stream.destroy!(Reflect.get(stream, 'method') ? abortError() : undefined);
  else if (stream.destroy) stream.destroy(error);
  else if (stream.close) stream.close();
  else
    nextTick(() => {
      if (error) stream.emit('error', error);
      stream.emit('close');
    });
}

/** Reports whether a stream is stdout or stderr of a process, which no pipe ends. */
export const isOutput = (stream: object): boolean => '_isStdio' in stream;
