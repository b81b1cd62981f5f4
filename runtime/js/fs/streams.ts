// The streams of files.

import type { Callback } from '../core/context';
import { loadModule } from '../core/modules';
import { nextTick } from '../core/ticks';
import { Buffer } from '../node/buffer';
import { callable } from '../node/callable';
import { checkFunction, checkInteger, nodeError, notImplemented } from '../node/errors';
import { type EventEmitter, errorMonitor, listen } from '../node/events';
import { Readable, Writable } from '../node/stream';
import { type Done, fail, listenFirst, type Options as StreamOptions } from '../node/stream_base';
import { finished } from '../node/stream_finished';
import { initReadable } from '../node/stream_readable';
import { initWritable } from '../node/stream_writable';
import { inNextTask } from '../node/tasks';
import { optionsOf, type Path, textOf } from './host';
import { dataOf } from './parts';

type Calls = Record<'open' | 'read' | 'write' | 'writev' | 'fsync' | 'close', Callback>;
export type Handle = EventEmitter & { fd: number } & Record<
    'read' | 'write' | 'sync' | 'close',
    (...args: unknown[]) => Promise<unknown>
  >;

interface Options extends Omit<StreamOptions, 'flush'> {
  fd?: number | Handle;
  fs?: Calls;
  flags?: string;
  mode?: number;
  start?: number;
  end?: number;
  autoClose?: boolean;
  flush?: boolean;
}

/** The functions with which a stream reaches its file. Apps bring their own, or replace those of node:fs. */
const calls = Symbol('calls');

interface OfFile {
  fd: number | null;
  path?: string;
  /** It is undefined for the descriptor's own position. */
  pos?: number;
  pending: boolean;
  [calls]: Calls;
  open?(): void;
}

function callsOf(handle: Handle): Partial<Calls> {
  const method =
    (name: 'read' | 'write' | 'sync' | 'close'): Callback =>
    (_fd, ...args) => {
      const done = args.pop();
      inNextTask(
        () => handle[name](...args),
        (error, result) => done(error, result?.bytesRead ?? result?.bytesWritten),
      );
    };
  return { read: method('read'), write: method('write'), fsync: method('sync'), close: method('close') };
}

/** Also returns the options that the object inherits. */
function allOptions(given?: Options | string): Options {
  const [options, all] = [optionsOf(typeof given === 'object' ? Object.create(given, { signal: {} }) : given), {}];
  for (const name in options) Reflect.set(all, name, Reflect.get(options, name));
  return { ...all, signal: Object(given).signal }; // an aborted signal is an event of the stream, and no exception
}

/** Lets a subclass open the file, as that of graceful-fs does. Its method reports with the events open and error. */
function openBySubclass(stream: (Readable | Writable) & OfFile, done: Done): void {
  const end: Done = (error) => {
    for (const stop of stops) stop();
    stream.pending = Boolean(error);
    if (error) (stream._readableState ?? stream._writableState)!.errorEmitted = true;
    done(error);
  };
  const stops = [listenFirst(stream, 'open', () => end()), listen(stream, errorMonitor, end)];
  stream.open!();
}

/** Returns the options that let a stream open and close its file. */
function prepare(stream: (Readable | Writable) & OfFile, path: Path, options: Options, usualFlags: string): StreamOptions {
  const { fd = null, flags = usualFlags, mode = 0o666, start, autoClose = true, flush } = options;
  if (start !== undefined) checkInteger('start', start, 0, Number.MAX_SAFE_INTEGER);
  const handle = typeof fd === 'object' ? fd : null;
  if (handle && options.fs) throw notImplemented('FileHandle with fs');
  if (options.fs && fd === null) checkFunction('options.fs.open', options.fs.open);
  if (options.fs && autoClose) checkFunction('options.fs.close', options.fs.close);
  Object.assign(stream, {
    fd: handle?.fd ?? fd,
    path: fd === null ? textOf(path) : undefined,
    ...{ flags, mode, start, autoClose },
    pos: start,
    pending: fd === null,
    [calls]: handle ? callsOf(handle) : (options.fs ?? loadModule('node:fs')),
  });
  if (handle) {
    // A stream that closes the handle itself has given up its descriptor.
    const stop = listen(handle, 'close', () => nextTick(() => stream.fd !== null && stream.destroy()));
    stream.once('close', stop);
  }
  const opened =
    (done: Done): Callback =>
    (error, number = null) => {
      Object.assign(stream, { fd: number, pending: Boolean(error) });
      done(error);
      if (error) return;
      stream.emit('open', number);
      stream.emit('ready');
    };
  return {
    ...options,
    flush: undefined,
    autoDestroy: autoClose,
    construct(done: Done): void {
      if (fd !== null) done();
      else if (typeof stream.open === 'function') openBySubclass(stream, done);
      else stream[calls].open(stream.path, flags, mode, opened(done));
    },
    destroy(error: unknown, done: Done): void {
      const open = stream.fd;
      if (open === null) return void done(error);
      const close: Done = (failure) => stream[calls].close(open, (last: unknown) => done(error || failure || last));
      if (flush) stream[calls].fsync(open, close);
      else close();
      stream.fd = null;
    },
  };
}

class Reading extends (Readable as new () => Readable & OfFile) {
  declare bytesRead: number;
  declare start?: number;
  declare end: number;

  constructor(path: Path, options?: Options | string) {
    super();
    initReading(this, path, options);
  }

  override _read(size: number): void {
    const buffer = Buffer.alloc(Math.min(size, this.end + 1 - (this.pos ?? this.bytesRead)));
    this[calls].read(this.fd, buffer, 0, buffer.length, this.pos, (error: unknown, count: number) => {
      if (error) return fail(this, error);
      if (this.destroyed) return; // an end would hide that the stream was closed early
      this.bytesRead += count;
      if (this.pos !== undefined) this.pos += count;
      // A short chunk must not keep the whole buffer in memory.
      this.push(count === 0 ? null : count < buffer.length ? Buffer.from(buffer.subarray(0, count)) : buffer);
    });
  }

  close(done?: Done): void {
    if (done) finished(this, {}, done);
    this.destroy();
  }
}

function initReading(stream: Reading, path: Path, given?: Options | string): void {
  const options = allOptions(given);
  const { start = 0, end = Infinity } = options;
  if (end !== Infinity) checkInteger('end', end, start, Number.MAX_SAFE_INTEGER);
  initReadable(Object.assign(stream, { bytesRead: 0, end }), prepare(stream, path, options, 'r'));
}

class Writing extends (Writable as new () => Writable & OfFile) {
  declare bytesWritten: number;

  constructor(path: Path, options?: Options | string) {
    super();
    initWriting(this, path, options);
  }

  override _write(chunk: unknown, encoding: string, done: Done): void {
    const bytes = dataOf('data', chunk, encoding);
    const written = (error: unknown, count = 0): void => {
      this.bytesWritten += count;
      if (this.pos !== undefined) this.pos += count;
      if (error || count === bytes.length) done(error);
      else if (count > 0) this._write(bytes.subarray(count), encoding, done);
      else done(nodeError(Error, 'ERR_SYSTEM_ERROR', 'the function write has taken no bytes'));
    };
    if (typeof this[calls].write === 'function') this[calls].write(this.fd, bytes, 0, bytes.length, this.pos, written);
    else this[calls].writev(this.fd, [bytes], this.pos, written);
  }

  close(done: Done = () => {}): void {
    if (this.closed) inNextTask(() => {}, done);
    else this.once('close', done).end(() => this.destroy());
  }
}

function initWriting(stream: Writing, path: Path, given?: Options | string): void {
  const options = allOptions(given);
  initWritable(Object.assign(stream, { bytesWritten: 0 }), {
    ...prepare(stream, path, options, 'w'),
    defaultEncoding: options.encoding,
  });
  // Apps store the row that names a file when its stream has finished. The row waits only for closed files.
  stream._final = (done) => (options.autoClose === false ? done() : stream._destroy(null, done));
}

export const ReadStream = callable('ReadStream', Reading, initReading);
export const WriteStream = callable('WriteStream', Writing, initWriting);
export const createReadStream = (path: Path, options?: Options | string): Readable => new Reading(path, options);
export const createWriteStream = (path: Path, options?: Options | string): Writable => new Writing(path, options);
