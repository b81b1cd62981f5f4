import { callable } from './callable';
import type { Callback } from '../core/context';
import { isReadableStream, readableOf } from '../streams/readable-stream';
import { checkFunction, checkInteger } from './errors';
import events, { initEmitter } from './events';
import { addAbortSignal, Closable, type Done, highWaterMarks, Stream } from './stream_base';
import { Duplex, initDuplex, initTransform, PassThrough, Transform } from './stream_duplex';
import { finished, type Sides } from './stream_finished';
import { connect, type PipelineOptions } from './stream_pipeline';
import { initReadable, Readable, readableFrom } from './stream_readable';
import { duplexFromWeb, readableFromWeb, readableToWeb, writableFromWeb, writableToWeb } from './stream_web';
import { initWritable, Writable } from './stream_writable';

export { Duplex, PassThrough, Readable, Transform, Writable };

/** Returns a method that makes a stream of what a generator yields. */
function operator(generate: (source: Readable, argument: never) => AsyncIterable<unknown>): Callback {
  return function (this: Readable, argument: unknown) {
    return readableFrom(generate(this, argument as never));
  };
}

Object.assign(Readable.prototype, {
  map: operator(async function* (source, f: Callback) {
    for await (const chunk of source) yield f(chunk);
  }),
  filter: operator(async function* (source, f: Callback) {
    for await (const chunk of source) if (await f(chunk)) yield chunk;
  }),
  flatMap: operator(async function* (source, f: Callback) {
    for await (const chunk of source) yield* (await f(chunk)) as AsyncIterable<unknown>;
  }),
  drop: operator(async function* (source, count: number) {
    for await (const chunk of source) if (!(count-- > 0)) yield chunk;
  }),
  take: operator(async function* (source, count: number) {
    if (!(count > 0)) return;
    for await (const chunk of source) {
      yield chunk;
      if (--count <= 0) return;
    }
  }),
  async forEach(this: Readable, f: Callback): Promise<void> {
    for await (const chunk of this) await f(chunk);
  },
  async toArray(this: Readable): Promise<unknown[]> {
    const chunks: unknown[] = [];
    for await (const chunk of this) chunks.push(chunk);
    return chunks;
  },
});

const stagesOf = (given: unknown[]): unknown[] => (given.length === 1 && Array.isArray(given[0]) ? given[0] : given);

export const promises = {
  finished(stream: Stream, options?: Sides & { cleanup?: boolean }): Promise<void> {
    return new Promise((resolve, reject) => {
      const stop = finished(stream, options ?? {}, (error) => {
        if (options?.cleanup) stop();
        if (error) reject(error);
        else resolve();
      });
    });
  },

  pipeline(...stages: unknown[]): Promise<unknown> {
    const last = stages.at(-1);
    const hasOptions = typeof last === 'object' && last !== null && last.constructor === Object && !('writable' in last);
    const options = hasOptions || last === undefined ? (stages.pop() as PipelineOptions) : undefined;
    return new Promise((resolve, reject) => {
      connect(stagesOf(stages), { ...options, dropsOutput: true }, (error, value) => (error ? reject(error) : resolve(value)));
    });
  },
};

const promisified = Symbol.for('nodejs.util.promisify.custom');

function pipeline(...stages: unknown[]): unknown {
  const done = stages.pop() as Callback;
  checkFunction('callback', done);
  return connect(stagesOf(stages), {}, done);
}

function onFinished(stream: Stream, options: Sides | Done | undefined, done?: Done): () => void {
  return typeof options === 'function' ? finished(stream, {}, options) : finished(stream, options ?? {}, done!);
}

function duplexPair(): Duplex[] {
  const [there, back] = [new PassThrough(), new PassThrough()];
  return [
    [there, back],
    [back, there],
  ].map(([to, from]) => {
    const end = new Duplex({ read: () => from.resume(), write: to.write.bind(to), final: to.end.bind(to) });
    from.on('data', (chunk) => end.push(chunk) || from.pause()).on('end', () => end.push(null));
    return end;
  });
}

const ofWeb = (value: unknown) => (isReadableStream(value) ? readableOf(value) : undefined);

const stream = callable('Stream', Stream, initEmitter);
Object.defineProperty(Closable.prototype, 'constructor', { value: stream });

export default Object.assign(stream, {
  Stream: stream,
  EventEmitter: events,
  Readable: Object.assign(callable('Readable', Readable, initReadable), {
    from: readableFrom,
    fromWeb: readableFromWeb,
    toWeb: readableToWeb,
  }),
  Writable: Object.assign(callable('Writable', Writable, initWritable), { fromWeb: writableFromWeb, toWeb: writableToWeb }),
  Duplex: Object.assign(callable('Duplex', Duplex, initDuplex), {
    fromWeb: duplexFromWeb,
    toWeb: (duplex: Duplex, options?: { readableType?: 'bytes'; type?: 'bytes' }) => ({
      readable: readableToWeb(duplex, { type: options?.readableType ?? options?.type }),
      writable: writableToWeb(duplex),
    }),
  }),
  Transform: callable('Transform', Transform, initTransform),
  PassThrough: callable('PassThrough', PassThrough, initTransform),
  pipeline: Object.assign(pipeline, { [promisified]: promises.pipeline }),
  finished: Object.assign(onFinished, { [promisified]: promises.finished }),
  promises,
  addAbortSignal,
  duplexPair,
  isReadable: (value?: Readable): boolean => value?.readable === true || ofWeb(value)?.state === 'readable',
  isWritable: (value?: Writable): boolean => value?.writable === true,
  isErrored: (value?: Closable): boolean => Boolean(value?.errored) || ofWeb(value)?.state === 'errored',
  isDisturbed: (value?: Readable): boolean =>
    Boolean(value?._readableState?.dataEmitted || value?.readableAborted || ofWeb(value)?.disturbed),
  getDefaultHighWaterMark: (objectMode: boolean): number => highWaterMarks[objectMode ? 'objects' : 'bytes'],

  setDefaultHighWaterMark(objectMode: boolean, value: number): void {
    checkInteger('value', value, 0, Number.MAX_SAFE_INTEGER);
    highWaterMarks[objectMode ? 'objects' : 'bytes'] = value;
  },
});
