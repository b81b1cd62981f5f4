import { Buffer, wrap } from './buffer';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { encodingOf } from './encodings';
import { abortError, invalidType, nodeError, notImplemented, outOfRange } from './errors';
import { listen } from './events';
import {
  Closable,
  closeIfDone,
  constructed,
  discard,
  fail,
  initStream,
  listenFirst,
  type Options,
  type Sink,
  State,
  isOutput,
} from './stream_base';
import { finished } from './stream_finished';
import { StringDecoder } from './string_decoder';

export class ReadableState extends State {
  buffer: unknown[] = [];
  /** It is null until somebody reads or pauses. */
  flowing: boolean | null = null;
  /** push has got null. */
  ended = false;
  endEmitted = false;
  dataEmitted = false;
  /** _read was called, and has not pushed yet. */
  reading = false;
  /** A method of the stream is running, or its constructor has just run. So events must wait. */
  sync = true;
  /** The reader has found too little, and waits for the event readable. */
  needReadable = false;
  emittedReadable = false;
  /** It stays set until the next tick, so a listener that adds itself again waits for new data. */
  readableListening = false;
  /** pause was called after the last resume. */
  paused = false;
  readingMore = false;
  resumeScheduled = false;
  decoder: StringDecoder | null = null;
  encoding: string | null = null;
  readonly defaultEncoding: string;
  pipes: Sink[] = [];
  /** The functions that remove the listeners of each pipe, in the same order. */
  readonly unpipers: (() => void)[] = [];
  /** The targets that are full. */
  readonly awaitDrain = new Set<Sink>();

  constructor(options: Options, isDuplex = false) {
    super(options, 'readable', isDuplex);
    this.defaultEncoding = encodingOf(options.defaultEncoding);
    if (options.encoding) {
      this.decoder = new StringDecoder(options.encoding);
      this.encoding = this.decoder.encoding;
    }
  }
}

export class Readable extends Closable {
  declare _readableState: ReadableState;

  constructor(options?: Options) {
    super();
    if (options !== later) initReadable(this, options);
  }

  _read(_size: number): void {
    throw notImplemented('_read()');
  }

  push(chunk: unknown, encoding?: string): boolean {
    const state = this._readableState;
    state.reading = false;
    if (chunk === null) end(this);
    else if (state.ended && !state.objectMode && !(chunk as Buffer | undefined)?.length) return false;
    else if (state.ended) fail(this, nodeError(Error, 'ERR_STREAM_PUSH_AFTER_EOF', 'stream.push() after EOF'), true);
    else if (state.destroyed || state.errored) return false;
    else add(this, chunk, encoding, false);
    return !state.ended && (state.length < state.highWaterMark || state.length === 0);
  }

  unshift(chunk: unknown, encoding?: string): void {
    const state = this._readableState;
    if (chunk === null) end(this);
    else if (state.endEmitted)
      fail(this, nodeError(Error, 'ERR_STREAM_UNSHIFT_AFTER_END_EVENT', 'stream.unshift() after end event'));
    else if (!state.destroyed && !state.errored) add(this, chunk, encoding, true);
  }

  read(size?: number): unknown {
    const state = this._readableState;
    if (size !== undefined && size > state.highWaterMark && !state.objectMode) {
      if (size > 2 ** 30) throw outOfRange('size', '<= 1GiB', size);
      state.highWaterMark = 2 ** Math.ceil(Math.log2(size));
    }
    const mayEnd = size !== 0 || state.ended; // filling the buffer must not end a paused stream
    if (size !== 0) state.emittedReadable = false;
    const after = state.length - available(state, size);
    if (state.needReadable || state.length === 0 || after < state.highWaterMark) fill(this, size === 0);
    const count = available(state, size);
    const chunk = count > 0 ? take(state, count) : null;
    if (state.length === 0 || (chunk === null && size !== 0)) state.needReadable = !state.ended;
    if (mayEnd && state.length === 0 && state.ended && !state.endEmitted) nextTick(() => emitEnd(this));
    if (chunk !== null && !state.errorEmitted && !state.closeEmitted) emitData(this, chunk);
    return chunk;
  }

  setEncoding(encoding?: string): this {
    const state = this._readableState;
    const decoder = new StringDecoder(encoding);
    const text = state.buffer.map((chunk) => decoder.write(chunk)).join('');
    Object.assign(state, { decoder, encoding: decoder.encoding, buffer: text === '' ? [] : [text], length: text.length });
    return this;
  }

  override on(name: string | symbol, listener: Callback): this {
    super.on(name, listener);
    const state = this._readableState;
    if (name === 'data' && state.flowing !== false) this.resume();
    if (name === 'readable' && !state.endEmitted && (!state.readableListening || state.flowing)) {
      Object.assign(state, { readableListening: true, flowing: false, needReadable: true, emittedReadable: false });
      if (state.length > 0) announce(this);
      else if (!state.reading) nextTick(() => this.read(0));
    }
    return this;
  }

  override removeListener(name: string | symbol, listener: Callback): this {
    super.removeListener(name, listener);
    if (name === 'readable') nextTick(() => stopListening(this));
    return this;
  }

  override removeAllListeners(...name: [name?: string | symbol]): this {
    super.removeAllListeners(...name);
    if (this._readableState?.readableListening) nextTick(() => stopListening(this));
    return this;
  }

  resume(): this {
    const state = this._readableState;
    state.paused = false;
    if (state.flowing) return this;
    state.flowing = this.listenerCount('readable') === 0;
    if (state.resumeScheduled) return this;
    state.resumeScheduled = true;
    nextTick(() => {
      if (!state.reading) this.read(0);
      state.resumeScheduled = false;
      this.emit('resume');
      flow(this);
      if (state.flowing && !state.reading) this.read(0);
    });
    return this;
  }

  pause(): this {
    this._readableState.paused = true;
    if (this._readableState.flowing === false) return this;
    this._readableState.flowing = false;
    this.emit('pause');
    return this;
  }

  isPaused(): boolean {
    return this._readableState.paused || this._readableState.flowing === false;
  }

  override pipe<T extends Sink>(target: T, options?: { end?: boolean }): T {
    const state = this._readableState;
    let stopDraining: (() => void) | undefined;
    const wait = (): void => {
      stopDraining ??= listen(target, 'drain', () => drained(this, target));
      state.awaitDrain.add(target);
      this.pause();
    };
    const pass = (chunk: unknown): void => {
      try {
        if (target.write(chunk) === false && state.pipes.includes(target)) wait();
      } catch (error) {
        if (!target.destroy) throw error;
        target.destroy(error);
      }
    };
    const unpipe = (): void => void this.unpipe(target);
    const finish = (): void => void (options?.end === false || isOutput(target) ? unpipe() : target.end?.());
    const failed = (error: unknown): void => {
      unpipe();
      if (target.listenerCount('error') > 0) return;
      const other = target instanceof Closable && (target._writableState ?? target._readableState);
      if (other && !other.errorEmitted) fail(target as unknown as Closable, error, true);
      else target.emit('error', error);
    };
    const stops = [
      () => stopDraining?.(),
      listenFirst(target, 'error', failed),
      listen(this, 'data', pass),
      listen(this, 'end', finish),
      listen(target, 'close', unpipe),
      listen(target, 'finish', unpipe),
    ];
    state.pipes.push(target);
    state.unpipers.push(() => stops.map((stop) => stop()));
    if (state.endEmitted) nextTick(finish);
    target.emit('pipe', this);
    if (target.writableNeedDrain) wait();
    else if (state.awaitDrain.size === 0) this.resume();
    return target;
  }

  unpipe(target?: Sink): this {
    const state = this._readableState;
    for (const each of target === undefined ? [...state.pipes] : [target]) {
      const at = state.pipes.indexOf(each);
      if (at < 0) continue;
      state.unpipers.splice(at, 1)[0]?.();
      state.pipes = state.pipes.toSpliced(at, 1);
      if (state.pipes.length === 0) this.pause();
      drained(this, each);
      each.emit('unpipe', this);
    }
    return this;
  }

  [Symbol.asyncIterator](): AsyncGenerator<unknown> {
    return Object.assign(chunksOf(this), { stream: this });
  }

  iterator(options: { destroyOnReturn?: boolean } = {}): AsyncGenerator<unknown> {
    if (typeof options !== 'object') throw invalidType('options', 'object', options);
    return chunksOf(this, options?.destroyOnReturn);
  }

  get readable(): boolean {
    const state = this._readableState;
    return Boolean(state) && !state.destroyed && !state.errorEmitted && !state.endEmitted && !state.turnedOff;
  }

  /** Old packages assign it, also before the stream has a state. */
  set readable(readable: boolean) {
    if (this._readableState) this._readableState.turnedOff = !readable;
  }

  get readableAborted(): boolean {
    const state = this._readableState;
    return (state.destroyed || Boolean(state.errored)) && !state.endEmitted;
  }
}

Object.assign(Readable.prototype, { addListener: Readable.prototype.on, off: Readable.prototype.removeListener });

const getters = {
  readableBuffer: 'buffer',
  readableDidRead: 'dataEmitted',
  readableEncoding: 'encoding',
  readableEnded: 'endEmitted',
  readableFlowing: 'flowing',
  readableHighWaterMark: 'highWaterMark',
  readableLength: 'length',
  readableObjectMode: 'objectMode',
} as const;

for (const [name, field] of Object.entries(getters)) {
  Object.defineProperty(Readable.prototype, name, {
    configurable: true,
    get(this: Readable) {
      return this._readableState?.[field];
    },
  });
}

/** A subclass gives these options to the constructor if it sets the stream up by itself. */
export const later: Options = {};

export function initReadable(stream: Readable, given?: Options): void {
  const options = given ?? {};
  stream._readableState = new ReadableState(options);
  initStream(stream, options, ['read']);
  readWhenConstructed(stream);
}

export function readWhenConstructed(stream: Readable): void {
  if (stream._construct) stream.once(constructed, () => stream._readableState.needReadable && readMore(stream));
}

/** Returns to the event data after the last listener for readable has gone. */
function stopListening(stream: Readable): void {
  const state = stream._readableState;
  if (stream.listenerCount('readable') > 0) return;
  state.readableListening = false;
  if (stream.listenerCount('data') > 0) stream.resume();
  else if (!state.flowing) state.flowing = null;
}

/** Asks the implementation for more, if it can be asked. */
function fill(stream: Readable, onlyIfRoom: boolean): void {
  const state = stream._readableState;
  if (state.ended || state.reading || state.destroyed || state.errored || !state.constructed) return;
  if (onlyIfRoom && state.length > 0 && state.length >= state.highWaterMark) return;
  state.reading = state.sync = true;
  if (state.length === 0) state.needReadable = true;
  try {
    stream._read(state.highWaterMark);
  } catch (error) {
    fail(stream, error);
  }
  state.sync = false;
}

/** Returns how many bytes, characters or objects a read gets. */
function available(state: ReadableState, size: number | undefined): number {
  if (state.length === 0 || (size !== undefined && size <= 0)) return 0;
  if (state.objectMode) return 1;
  if (size === undefined || Number.isNaN(size)) return state.flowing ? (state.buffer[0] as Buffer).length : state.length;
  return size <= state.length ? size : state.ended ? state.length : 0;
}

function take(state: ReadableState, count: number): unknown {
  state.length -= count;
  if (state.objectMode) return state.buffer.shift();
  const buffer = state.buffer as (Buffer | string)[];
  // The engine's splice moves each remaining element by itself, which is 400 times slower than shift.
  const parts = state.length === 0 ? buffer.splice(0) : [];
  let left = state.length === 0 ? 0 : count;
  while (left > 0 && buffer[0].length <= left) {
    left -= buffer[0].length;
    parts.push(buffer.shift()!);
  }
  if (left > 0) {
    parts.push(buffer[0].slice(0, left));
    buffer[0] = buffer[0].slice(left);
  }
  return parts.length === 1 ? parts[0] : state.decoder ? parts.join('') : Buffer.concat(parts as Buffer[]);
}

/** Converts a chunk to what the buffer of a stream of bytes or text holds. */
function convert(state: ReadableState, chunk: unknown, encoding: string | undefined, first: boolean): Buffer | string {
  if (typeof chunk === 'string') {
    if (state.encoding === encodingOf(encoding || state.defaultEncoding)) return chunk;
    return convert(state, Buffer.from(chunk, encoding || state.defaultEncoding), undefined, first);
  }
  if (!ArrayBuffer.isView(chunk)) return '';
  const bytes = Buffer.isBuffer(chunk) ? chunk : wrap(chunk);
  return !state.decoder ? bytes : first ? bytes.toString(state.encoding) : state.decoder.write(bytes);
}

function add(stream: Readable, given: unknown, encoding: string | undefined, first: boolean): void {
  const state = stream._readableState;
  if (!state.objectMode && given !== undefined && typeof given !== 'string' && !ArrayBuffer.isView(given)) {
    fail(stream, invalidType('chunk', 'of type string or an instance of Buffer, TypedArray, or DataView', given));
    return;
  }
  const chunk =
    state.objectMode && !(state.decoder && ArrayBuffer.isView(given)) ? given : convert(state, given, encoding, first);
  const size = state.objectMode ? 1 : (chunk as Buffer).length;
  if (size > 0 && state.flowing && state.length === 0 && !state.sync && stream.listenerCount('data') > 0) {
    emitData(stream, chunk);
  } else if (size > 0) {
    state.length += size;
    state.buffer[first ? 'unshift' : 'push'](chunk);
    if (state.needReadable) announce(stream);
  }
  readMore(stream);
}

function emitData(stream: Readable, chunk: unknown): void {
  stream._readableState.dataEmitted = true;
  stream.emit('data', chunk);
}

function end(stream: Readable): void {
  const state = stream._readableState;
  if (state.ended) return;
  const rest = state.decoder?.end();
  if (rest) {
    state.buffer.push(rest);
    state.length += state.objectMode ? 1 : rest.length;
  }
  state.ended = true;
  if (state.sync) {
    announce(stream);
    return;
  }
  state.emittedReadable = true;
  emitReadable(stream);
}

/** Tells the readers soon that there is something to read. */
function announce(stream: Readable): void {
  const state = stream._readableState;
  state.needReadable = false;
  if (state.emittedReadable) return;
  state.emittedReadable = true;
  nextTick(() => emitReadable(stream));
}

function emitReadable(stream: Readable): void {
  const state = stream._readableState;
  if (!state.destroyed && !state.errored && (state.length > 0 || state.ended)) stream.emit('readable');
  state.emittedReadable = false;
  state.needReadable ||= !state.flowing && !state.ended && state.length <= state.highWaterMark;
  flow(stream);
}

function flow(stream: Readable): void {
  while (stream._readableState.flowing && stream.read() !== null);
}

/** Fills the buffer up to its mark soon, so that a reader needn't wait. */
function readMore(stream: Readable): void {
  const state = stream._readableState;
  if (state.readingMore || !state.constructed) return;
  state.readingMore = true;
  nextTick(() => {
    const hasRoom = (): boolean => state.length < state.highWaterMark || (state.flowing === true && state.length === 0);
    for (let before = -1; !state.ended && !state.reading && state.length !== before && hasRoom(); ) {
      before = state.length;
      stream.read(0);
    }
    state.readingMore = false;
  });
}

function drained(stream: Readable, target: Sink): void {
  const state = stream._readableState;
  if (state.awaitDrain.delete(target) && state.awaitDrain.size === 0 && stream.listenerCount('data') > 0) stream.resume();
}

function emitEnd(stream: Readable & { allowHalfOpen?: boolean; writable?: boolean; end?(): void }): void {
  const state = stream._readableState;
  if (state.errored || state.closeEmitted || state.endEmitted || state.length > 0) return;
  state.endEmitted = true;
  stream.emit('end');
  if (stream.allowHalfOpen === false) nextTick(() => stream.writable && stream.end?.());
  closeIfDone(stream);
}

/** Lets a stream read from one of the oldest kind, which only emits events. */
export function follow(stream: Readable, old: Record<string, Callback>): Readable {
  let paused = false;
  old.on('data', (chunk: unknown) => {
    if (stream.push(chunk)) return;
    paused = true;
    old.pause?.();
  });
  old.on('end', () => stream.push(null));
  old.on('error', (error: unknown) => fail(stream, error));
  // Old streams close right after their end, when chunks may still wait here.
  for (const name of ['close', 'destroy']) old.on(name, () => stream._readableState.ended || stream.destroy());
  stream._read = () => {
    if (!paused) return;
    paused = false;
    old.resume?.();
  };
  return stream;
}

/** Yields the chunks of a stream of any age. */
export async function* chunksOf(source: Readable, destroyOnReturn?: boolean): AsyncGenerator<unknown> {
  const destroy = (error: unknown, done: Callback): void => {
    discard(source, error);
    done(error);
  };
  const stream = typeof source.read === 'function' ? source : follow(new Readable({ objectMode: true, destroy }), Object(source));
  let wake = (): void => {};
  let outcome: { error: unknown } | undefined;
  const stopReading = listen(stream, 'readable', () => wake());
  const stopWaiting = finished(stream, { writable: false }, (error) => {
    outcome = { error };
    wake();
  });
  try {
    for (;;) {
      const chunk = stream.destroyed ? null : stream.read();
      if (chunk !== null) yield chunk;
      else if (outcome?.error) throw outcome.error;
      else if (outcome) return;
      else await new Promise<void>((resolve) => (wake = resolve));
    }
  } finally {
    if (!outcome && destroyOnReturn !== false) discard(stream, abortError());
    else for (const stop of [stopReading, stopWaiting]) stop();
  }
}

/** Returns a stream of the values of an iterable. */
export function readableFrom(source: Iterable<unknown> | AsyncIterable<unknown>, options?: Options): Readable {
  const values = typeof source === 'string' || Buffer.isBuffer(source) ? [source] : source;
  const begin = Object(values)[Symbol.asyncIterator] ?? Object(values)[Symbol.iterator];
  if (typeof begin !== 'function') throw invalidType('iterable', 'an instance of Iterable', source);
  const iterator: AsyncIterator<unknown> | Iterator<unknown> = begin.call(values);
  const pushNext = ({ value, done }: IteratorResult<unknown>): unknown =>
    done
      ? stream.push(null)
      : Promise.resolve(value).then((chunk) => {
          if (chunk === null) throw nullChunk();
          stream.push(chunk);
        });
  const stream: Readable = new Readable({
    objectMode: true,
    highWaterMark: 1,
    ...options,
    read: () =>
      Promise.resolve(iterator.next())
        .then(pushNext)
        .catch((error) => stream.destroy(error)),
    destroy: (error, done) =>
      Promise.resolve(iterator.return?.()).then(
        () => done(error),
        (other) => done(error ?? other),
      ),
  });
  return stream;
}

export const nullChunk = (): Error => nodeError(TypeError, 'ERR_STREAM_NULL_VALUES', 'May not write null values to stream');
