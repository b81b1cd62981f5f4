// The streams of files.

import type { Callback } from '../core/context';
import { Buffer } from '../node/buffer';
import { callable } from '../node/callable';
import { checkInteger } from '../node/errors';
import { Readable, Writable } from '../node/stream';
import { type Done, fail, type Options as StreamOptions } from '../node/stream_base';
import { finished } from '../node/stream_finished';
import { initReadable } from '../node/stream_readable';
import { initWritable } from '../node/stream_writable';
import { inNextTask } from '../node/tasks';
import * as content from './content';
import { optionsOf, type Path, textOf } from './host';
import { afterLoading } from './loading';

interface Options extends Omit<StreamOptions, 'flush'> {
  fd?: number | { fd: number; close(): Promise<void> };
  flags?: string;
  start?: number;
  end?: number;
  autoClose?: boolean;
  flush?: boolean;
}

interface OfFile {
  fd: number | null;
  path?: string;
  /** It is undefined for the descriptor's own position. */
  pos?: number;
  pending: boolean;
}

/** Returns the options that let a stream open and close its file. */
function prepare(stream: (Readable | Writable) & OfFile, path: Path, options: Options, usualFlags: string): StreamOptions {
  const { fd = null, flags = usualFlags, start, autoClose = true, flush } = options;
  if (start !== undefined) checkInteger('start', start, 0, Number.MAX_SAFE_INTEGER);
  const handle = typeof fd === 'object' ? fd : null;
  Object.assign(stream, {
    fd: handle?.fd ?? fd,
    path: fd === null ? textOf(path) : undefined,
    flags,
    start,
    pos: start,
    pending: fd === null,
  });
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
    construct: (done: Done) => (fd === null ? inNextTask(() => content.open(path, flags), opened(done)) : done()),
    destroy(error: unknown, done: Done): void {
      const open = stream.fd;
      stream.fd = null;
      try {
        if (open !== null && flush) content.fsync(open);
      } finally {
        if (open !== null && !handle) content.close(open);
      }
      if (handle) handle.close().then(() => done(error), done);
      else done(error);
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
    const [fd, position] = [this.fd!, this.pos ?? -1];
    inNextTask(
      () => afterLoading(fd, position, buffer.length, () => content.read(fd, buffer, { position })),
      (error, count: number) => {
        if (error) return fail(this, error);
        this.bytesRead += count;
        if (this.pos !== undefined) this.pos += count;
        this.push(count > 0 ? buffer.subarray(0, count) : null);
      },
    );
  }

  close(done?: Done): void {
    if (done) finished(this, {}, done);
    this.destroy();
  }
}

function initReading(stream: Reading, path: Path, given?: Options | string): void {
  const options = optionsOf(given);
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

  override _write(chunk: unknown, _encoding: string, done: Done): void {
    inNextTask(
      () => content.write(this.fd!, chunk, { position: this.pos }),
      (error, count = 0) => {
        this.bytesWritten += count;
        if (this.pos !== undefined) this.pos += count;
        done(error);
      },
    );
  }

  close(done: Done = () => {}): void {
    if (this.closed) inNextTask(() => {}, done);
    else this.once('close', done).end(() => this.destroy());
  }
}

function initWriting(stream: Writing, path: Path, given?: Options | string): void {
  const options = optionsOf(given);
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
