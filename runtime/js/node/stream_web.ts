// node:stream/web, and the conversions between the streams of the web and those of Node.js.

import * as web from '../streams';
import { abortError } from './errors';
import type { Closable, Done, Options } from './stream_base';
import { Duplex } from './stream_duplex';
import { finished } from './stream_finished';
import { Readable } from './stream_readable';
import { Writable } from './stream_writable';

function settle(work: Promise<unknown>, done: Done): void {
  work.then(
    () => done(),
    (error) => done(error ?? abortError()),
  );
}

/** Returns the methods of a stream that reads from, or writes to, those of the web. */
function adapter(readable?: web.ReadableStream, writable?: web.WritableStream): Options {
  const [reader, writer] = [readable?.getReader(), writable?.getWriter()];
  return {
    read(this: Readable) {
      reader!.read().then(
        ({ value, done }) => this.push(done ? null : value),
        (error) => this.destroy(error ?? abortError()),
      );
    },
    write: (chunk, _encoding, done) => settle(writer!.write(chunk), done),
    final: (done) => settle(writer!.close(), done),
    destroy(this: Closable, error, done) {
      const ends = [reader?.cancel(error), this._writableState?.finished ? undefined : writer?.abort(error)];
      Promise.allSettled(ends).then(() => done(error));
    },
  };
}

export function readableFromWeb(stream: web.ReadableStream, options?: Options): Readable {
  return new Readable({ ...options, ...adapter(stream) });
}

export function writableFromWeb(stream: web.WritableStream, options?: Options): Writable {
  return new Writable({ ...options, ...adapter(undefined, stream) });
}

export function duplexFromWeb(pair: { readable: web.ReadableStream; writable: web.WritableStream }, options?: Options): Duplex {
  return new Duplex({ allowHalfOpen: false, ...options, ...adapter(pair.readable, pair.writable) });
}

export function readableToWeb(stream: Readable, options?: { type?: 'bytes'; strategy?: object }): web.ReadableStream {
  const { objectMode, highWaterMark } = stream._readableState;
  const type = options?.type;
  const size = (chunk: unknown): number => (objectMode ? 1 : (chunk as Uint8Array).length);
  let cancelled = false;
  return new web.ReadableStream<unknown>(
    {
      type,
      start(controller) {
        stream.pause().on('data', (chunk: unknown) => {
          if (cancelled) return;
          controller.enqueue(!objectMode && chunk instanceof Uint8Array ? new Uint8Array(chunk) : chunk);
          if ((controller.desiredSize ?? 0) <= 0) stream.pause();
        });
        finished(stream, { writable: false }, (error) => {
          if (cancelled) return;
          if (error) return controller.error(error);
          controller.close();
          Reflect.get(controller, 'byobRequest')?.respond(0);
        });
      },
      pull: () => void stream.resume(),
      cancel(reason) {
        cancelled = true;
        stream.destroy(reason);
      },
    },
    options?.strategy ?? (type ? { highWaterMark } : { highWaterMark, size }),
  );
}

export function writableToWeb(stream: Writable): web.WritableStream {
  const promised = (start: (done: Done) => unknown): Promise<void> =>
    new Promise((resolve, reject) => start((error) => (error ? reject(error) : resolve())));
  return new web.WritableStream<unknown>({
    start: (controller) => void finished(stream, { readable: false }, (error) => error && controller.error(error)),
    write: (chunk) => promised((done) => stream.write(chunk, done)),
    close: () => promised((done) => stream.end(done)),
    abort: (reason) => void stream.destroy(reason ?? abortError()),
  });
}

// The module is evaluated before the app can replace a global.
const classes = /^(Readable|Writable|Transform|Text..coder|Compression|Decompression)\w*Stream|QueuingStrategy$/;

export default Object.fromEntries(
  Object.getOwnPropertyNames(globalThis)
    .filter((name) => classes.test(name))
    .map((name) => [name, Reflect.get(globalThis, name)]),
);
