import { nextTick } from '../core/ticks';
import { notImplemented } from './errors';
import { type Done, initStream, type Options } from './stream_base';
import { later, Readable, ReadableState, readWhenConstructed } from './stream_readable';
import { Writable, WritableState, writeWhenConstructed } from './stream_writable';

type Both = Readable & Writable;

/** It gets the members of Writable below. */
export class Duplex extends (Readable as new (options?: Options) => Both) {
  declare allowHalfOpen: boolean;

  constructor(options?: Options) {
    super(later);
    if (options !== later) initDuplex(this, options);
  }
}

const { constructor: _, pipe: _pipe, ...writing } = Object.getOwnPropertyDescriptors(Writable.prototype);
Object.defineProperties(Duplex.prototype, writing);

export function initDuplex(stream: Duplex, given?: Options): void {
  const options = given ?? {};
  stream._readableState = new ReadableState(options, true);
  stream._writableState = new WritableState(options, true);
  stream.allowHalfOpen = options.allowHalfOpen !== false;
  if (options.readable === false) Object.assign(stream._readableState, { ended: true, endEmitted: true });
  if (options.writable === false) Object.assign(stream._writableState, { ending: true, finalCalled: true, finished: true });
  initStream(stream, options, ['read', 'write', 'writev', 'final', 'transform', 'flush']);
  readWhenConstructed(stream);
  writeWhenConstructed(stream);
}

export type Transformed = (error?: unknown, chunk?: unknown) => void;

const held = Symbol('held');

export class Transform extends Duplex {
  /** The callback of a write that waits until somebody reads. */
  declare [held]: Done | undefined;
  _flush?(done: Transformed): void;

  constructor(options?: Options) {
    super(later);
    if (options !== later) initTransform(this, options);
  }

  _transform(_chunk: unknown, _encoding: string, _done: Transformed): void {
    throw notImplemented('_transform()');
  }

  override _write(chunk: unknown, encoding: string, done: Done): void {
    const reading = this._readableState;
    const before = reading.length;
    this._transform(chunk, encoding, (error, result) => {
      if (error) return done(error);
      if (result !== undefined && result !== null) this.push(result);
      // An endless source must not keep the event end from being emitted.
      if (reading.ended) nextTick(done);
      else if (this._writableState.ended || reading.length === before || reading.length < reading.highWaterMark) done();
      else this[held] = done;
    });
  }

  override _read(): void {
    const done = this[held];
    this[held] = undefined;
    done?.();
  }
}

function flush(this: Transform, done: Done): void {
  const flushed: Transformed = (error, result) => {
    if (error) return done(error);
    if (result !== undefined && result !== null) this.push(result);
    this.push(null);
    done();
  };
  if (this._flush) this._flush(flushed);
  else flushed();
}

Transform.prototype._final = flush;

/** A subclass or the options may replace _final, and the output must still end. */
function flushAfterFinal(this: Transform): void {
  if (this._final !== flush) flush.call(this, (error) => error && this.destroy(error));
}

export function initTransform(stream: Transform, options?: Options): void {
  initDuplex(stream, options);
  stream._readableState.sync = false;
  stream.on('prefinish', flushAfterFinal);
}

export class PassThrough extends Transform {
  override _transform(chunk: unknown, _encoding: string, done: Transformed): void {
    done(null, chunk);
  }
}
