// stream.compose and Duplex.from.

import type { Callback } from '../core/context';
import { AbortController } from '../events';
import { abortError, invalidReturn, invalidType, invalidValue } from '../node/errors';
import { Duplex, PassThrough, type Readable, type Writable } from '../node/stream';
import type { Done } from '../node/stream_base';
import { finished } from '../node/stream_finished';
import { connect, fromWeb, isIterable, isStream } from '../node/stream_pipeline';
import { readableFrom } from '../node/stream_readable';

/** Returns a stream that writes to one stream and reads from another. It finishes only after work. */
function join(input?: Writable, output?: Readable, work?: Promise<unknown>): Duplex {
  const [writable, readable] = [Boolean(input?.writable), Boolean(output?.readable)];
  const failed = (error: unknown): unknown => error && both.destroy(error);
  const worked = Promise.resolve(work).catch((error) => failed(error ?? abortError()));
  const both: Duplex = new Duplex({
    writable,
    readable,
    writableObjectMode: input?._writableState?.objectMode,
    readableObjectMode: output?._readableState?.objectMode,
    read: () => output!.resume(),
    write: (chunk, encoding, done) => (input!.write(chunk, encoding) ? done() : input!.once('drain', done)),
    final(done: Done) {
      finished(input!, { readable: false }, (error) => worked.then(() => done(error)));
      input!.end();
    },
    destroy(error, done) {
      for (const side of [input, output]) side?.destroy?.(error);
      done(error);
    },
  });
  if (writable) finished(input!, { readable: false }, failed);
  if (readable) {
    output!.pause().on('data', (chunk) => both.push(chunk) || output!.pause());
    output!.once('end', () => both.push(null));
    finished(output!, { writable: false }, (error) => failed(error) || both.push(null));
  }
  if (readable && !writable) both.read(0); // a source may have failed already
  if (!writable && !readable) worked.then(() => both.destroy());
  return both;
}

function checkEmpty(value: unknown): void {
  if (value !== undefined && value !== null) throw invalidReturn('a promise without a value', value);
}

function fromFunction(f: Callback): Duplex {
  const [input, controller] = [new PassThrough({ objectMode: true, highWaterMark: 1 }), new AbortController()];
  const result = f(input.iterator({ destroyOnReturn: false }), { signal: controller.signal });
  const dropRest = (): unknown => input.removeAllListeners('readable').resume();
  let both: Duplex;
  if (isIterable(result)) both = join(input, readableFrom(result).on('end', dropRest));
  else if (result instanceof Promise) both = join(input, undefined, result.then(checkEmpty).then(dropRest));
  else throw invalidReturn('an iterable or a promise', result);
  return both.once('close', () => controller.abort());
}

function fromPromise(promise: unknown): Duplex {
  const stream = new Duplex({ objectMode: true, writable: false, read(): void {} });
  Promise.resolve(promise).then(
    (value) => {
      if (value !== undefined && value !== null) stream.push(value);
      stream.push(null);
    },
    (error) => stream.destroy(error ?? abortError()),
  );
  return stream;
}

const asStream = (given: unknown): Duplex => (isStream(given) ? (given as Duplex) : duplexFrom(given));

export function duplexFrom(given: unknown): Duplex {
  if (typeof given === 'function') return fromFunction(given as Callback);
  const { readable, writable, then, arrayBuffer, stream } = Object(given);
  if (typeof readable === 'object' || typeof writable === 'object')
    return join(writable && asStream(writable), readable && asStream(readable));
  const body = fromWeb(arrayBuffer && stream ? stream.call(given) : given);
  if (isStream(body))
    return body._readableState && body._writableState ? (body as Duplex) : join(body as Writable, body as Readable);
  if (isIterable(body)) return join(undefined, readableFrom(body));
  if (typeof then === 'function') return fromPromise(body);
  throw invalidType('body', 'a stream, an iterable, a function, a promise or a Blob', given);
}

export function compose(...given: unknown[]): Duplex {
  if (given.length === 1) return duplexFrom(given[0]);
  const stages = given.map(asStream);
  for (const [n, stage] of stages.entries()) {
    if ((n > 0 && !stage.writable) || (n < stages.length - 1 && !stage.readable)) throw invalidValue(`streams[${n}]`, given[n]);
  }
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  connect(stages, {}, (error) => (error ? reject(error) : resolve()));
  return join(stages[0], stages.at(-1), promise);
}
