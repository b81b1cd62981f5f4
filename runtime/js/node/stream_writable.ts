import { Buffer, wrap } from './buffer';
import { nextTick } from '../core/ticks';
import { encodingOf } from './encodings';
import { invalidType, nodeError, notImplemented } from './errors';
import {
  Closable,
  calledTwice,
  callHook,
  closeIfDone,
  constructed,
  type Done,
  fail,
  initStream,
  noteError,
  type Options,
  State,
} from './stream_base';
import { nullChunk } from './stream_readable';

interface Write {
  chunk: unknown;
  encoding: string;
  callback?: Done;
}

export const destroyedError = (method: string): Error =>
  nodeError(Error, 'ERR_STREAM_DESTROYED', `Cannot call ${method} after a stream was destroyed`);

export class WritableState extends State {
  buffered: Write[] = [];
  /** The implementation has a chunk. */
  writing = false;
  corked = 0;
  needDrain = false;
  /** end was called. */
  ending = false;
  ended = false;
  finalCalled = false;
  finished = false;
  /** The callbacks of end. */
  readonly onFinished: Done[] = [];
  readonly decodeStrings: boolean;
  defaultEncoding: string;

  constructor(options: Options, isDuplex = false) {
    super(options, 'writable', isDuplex);
    this.decodeStrings = options.decodeStrings !== false;
    this.defaultEncoding = encodingOf(options.defaultEncoding);
  }

  getBuffer(): Write[] {
    return [...this.buffered];
  }

  get bufferedRequestCount(): number {
    return this.buffered.length;
  }

  sizeOf(chunk: unknown): number {
    return this.objectMode ? 1 : (chunk as Buffer).length;
  }

  /** Tells the writers soon that their chunks will never be written. */
  abandon(): void {
    if (this.buffered.length + this.onFinished.length === 0) return;
    nextTick(() => {
      if (this.writing) return; // the end of that write calls this again
      for (const { chunk, callback } of this.buffered.splice(0)) {
        this.length -= this.sizeOf(chunk);
        callback?.(this.errored ?? destroyedError('write'));
      }
      for (const callback of this.onFinished.splice(0)) callback(this.errored ?? destroyedError('end'));
    });
  }
}

export class Writable extends Closable {
  declare _writableState: WritableState;
  declare _writev?: (writes: Write[], done: Done) => void;
  declare _final?: (done: Done) => void;

  constructor(options?: Options) {
    super();
    initWritable(this, options);
  }

  /** A Duplex has these methods, but extends Readable. */
  static [Symbol.hasInstance](value: unknown): boolean {
    // biome-ignore lint/complexity/noThisInStatic: subclasses inherit this method
    const { prototype } = this;
    if (Object.prototype.isPrototypeOf.call(prototype, value as object)) return true;
    return prototype === Writable.prototype && Object(value)._writableState instanceof WritableState;
  }

  _write(chunk: unknown, encoding: string, done: Done): void {
    if (!this._writev) throw notImplemented('_write()');
    this._writev([{ chunk, encoding }], done);
  }

  write(chunk: unknown, encoding?: string | Done, callback?: Done): boolean {
    if (typeof encoding === 'function') return write(this, chunk, undefined, encoding);
    return write(this, chunk, encoding, callback);
  }

  end(...args: unknown[]): this {
    const state = this._writableState;
    const callback = typeof args.at(-1) === 'function' ? (args.pop() as Done) : undefined;
    if (args[0] !== undefined && args[0] !== null) write(this, args[0], args[1] as string, undefined);
    if (state.finished) {
      const error = nodeError(Error, 'ERR_STREAM_ALREADY_FINISHED', 'Cannot call end after a stream was finished');
      nextTick(() => callback?.(error));
      return this;
    }
    if (callback) state.onFinished.push(callback);
    if (state.destroyed || state.errored) state.abandon();
    else state.ending = state.ended = true;
    state.corked = 0;
    advance(this);
    return this;
  }

  override pipe<T>(target: T): T {
    fail(this, nodeError(Error, 'ERR_STREAM_CANNOT_PIPE', 'Cannot pipe, not readable'), true);
    return target;
  }

  cork(): void {
    this._writableState.corked++;
  }

  uncork(): void {
    if (this._writableState.corked > 0) this._writableState.corked--;
    advance(this);
  }

  setDefaultEncoding(encoding: string): this {
    this._writableState.defaultEncoding = encodingOf(encoding);
    return this;
  }

  get writable(): boolean {
    const state = this._writableState;
    return Boolean(state) && !state.destroyed && !state.errored && !state.ending && !state.turnedOff;
  }

  /** Old packages assign it, also before the stream has a state. */
  set writable(writable: boolean) {
    if (this._writableState) this._writableState.turnedOff = !writable;
  }

  get writableNeedDrain(): boolean {
    return this.writable && this._writableState.needDrain;
  }

  get writableAborted(): boolean {
    const state = this._writableState;
    return (state.destroyed || Boolean(state.errored)) && !state.finished;
  }
}

const getters = {
  writableBuffer: 'buffered',
  writableCorked: 'corked',
  writableEnded: 'ending',
  writableFinished: 'finished',
  writableHighWaterMark: 'highWaterMark',
  writableLength: 'length',
  writableObjectMode: 'objectMode',
} as const;

for (const [name, field] of Object.entries(getters)) {
  Object.defineProperty(Writable.prototype, name, {
    configurable: true,
    get(this: Writable) {
      return this._writableState?.[field];
    },
  });
}

export function initWritable(stream: Writable, given?: Options): void {
  const options = given ?? {};
  stream._writableState = new WritableState(options);
  initStream(stream, options, ['write', 'writev', 'final']);
  writeWhenConstructed(stream);
}

export function writeWhenConstructed(stream: Writable): void {
  if (stream._construct) stream.once(constructed, () => advance(stream));
}

function convert(state: WritableState, chunk: unknown, given: string | undefined): Write {
  if (chunk === null) throw nullChunk();
  if (state.objectMode) return { chunk, encoding: given! };
  const encoding = given || state.defaultEncoding;
  if (typeof chunk === 'string' && !state.decodeStrings) return { chunk, encoding };
  if (typeof chunk === 'string') return { chunk: Buffer.from(chunk, encoding), encoding: 'buffer' };
  if (ArrayBuffer.isView(chunk)) return { chunk: Buffer.isBuffer(chunk) ? chunk : wrap(chunk), encoding: 'buffer' };
  throw invalidType('chunk', 'of type string or an instance of Buffer, TypedArray, or DataView', chunk);
}

function write(stream: Writable, chunk: unknown, encoding: string | undefined, callback: Done | undefined): boolean {
  const state = stream._writableState;
  const next = convert(state, chunk, encoding);
  if (state.ending || state.destroyed) {
    const error = state.ending ? nodeError(Error, 'ERR_STREAM_WRITE_AFTER_END', 'write after end') : destroyedError('write');
    nextTick(() => callback?.(error));
    fail(stream, error);
    return false;
  }
  next.callback = callback;
  state.length += state.sizeOf(next.chunk);
  state.buffered.push(next);
  advance(stream);
  const hasRoom = state.length < state.highWaterMark || state.length === 0;
  state.needDrain ||= !hasRoom;
  return hasRoom && !state.errored && !state.destroyed;
}

/** Gives the waiting chunks to the implementation, and finishes the stream after the last one. */
function advance(stream: Writable): void {
  const state = stream._writableState;
  const isOpen = (): boolean => !state.writing && state.constructed && !state.destroyed && !state.errored;
  while (isOpen() && state.corked === 0 && state.buffered.length > 0) {
    begin(stream, stream._writev ? state.buffered.splice(0) : [state.buffered.shift()!]); // see take in stream_readable.ts
  }
  if (!isOpen() || !state.ending || state.finalCalled || state.buffered.length > 0) return;
  state.finalCalled = true;
  let sync = true;
  callHook(stream, stream._final ?? ((done: Done) => done()), [], (error) => {
    if (!error && !state.destroyed) stream.emit('prefinish');
    // A _final that ends at once runs earlier than in Node.js, where a destroy can still prevent it.
    const isCertain = !sync && !state.destroyed && !state.errored;
    if (!error) return nextTick(() => (isCertain || !(state.destroyed || state.errored)) && emitFinish(stream));
    fail(stream, error);
    state.abandon();
  });
  sync = false;
}

function begin(stream: Writable, writes: Write[]): void {
  const state = stream._writableState;
  let [sync, called] = [true, false];
  const done: Done = (error) => {
    if (called) return fail(stream, calledTwice());
    called = true;
    state.writing = false;
    for (const { chunk } of writes) state.length -= state.sizeOf(chunk);
    noteError(stream, error);
    if (sync) return nextTick(() => afterWrite(stream, writes, error));
    if (state.buffered.length > 0) advance(stream);
    afterWrite(stream, writes, error);
  };
  state.writing = true;
  if (writes.length === 1) stream._write(writes[0].chunk, writes[0].encoding, done);
  else stream._writev!(writes, done);
  sync = false;
}

function afterWrite(stream: Writable, writes: Write[], error: unknown): void {
  const state = stream._writableState;
  if (state.needDrain && state.length === 0 && !state.ending && !state.destroyed && !state.errored) {
    state.needDrain = false;
    stream.emit('drain');
  }
  for (const { callback } of writes) callback?.(error ?? null);
  if (error || state.destroyed) state.abandon();
  if (error) fail(stream, error);
  else advance(stream);
}

function emitFinish(stream: Writable): void {
  const state = stream._writableState;
  state.finished = true;
  for (const callback of state.onFinished.splice(0)) callback(null);
  stream.emit('finish');
  closeIfDone(stream);
}
