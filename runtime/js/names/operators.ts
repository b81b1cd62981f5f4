// The operators of Readable with their options, which those of handlers lack.

import type { Callback } from '../core/context';
import { AbortController, type AbortSignal } from '../events';
import { abortError, checkFunction, checkInteger, outOfRange } from '../node/errors';
import { addAbortSignal } from '../node/stream_base';
import { Readable } from '../node/stream';
import { readableFrom } from '../node/stream_readable';

export type Options = { signal?: AbortSignal; concurrency?: number; highWaterMark?: number };

export const abortable = <T extends Readable>(stream: T, options?: Options): T =>
  options?.signal ? addAbortSignal(options.signal, stream) : stream;

type Result = { chunk: unknown; value: unknown };

/** Yields the results of a function in the order of the chunks. Several calls may run at once. */
export function resultsOf(source: Readable, f: Callback, options?: Options): AsyncGenerator<Result> {
  const [concurrency, controller] = [Math.floor(options?.concurrency ?? 1), new AbortController()];
  checkFunction('fn', f);
  checkInteger('options.concurrency', concurrency, 1, Number.MAX_SAFE_INTEGER);
  const abort = (): void => controller.abort();
  const call = async ({ done, value: chunk }: IteratorResult<unknown>): Promise<Result | undefined> =>
    done || controller.signal.aborted ? undefined : { chunk, value: await f(chunk, { signal: controller.signal }) };
  return (async function* () {
    const chunks = abortable(source, options)[Symbol.asyncIterator]();
    const results: Promise<Result | undefined>[] = [];
    const mostResults = concurrency + (options?.highWaterMark ?? concurrency - 1);
    let running = 0;
    const startCalls = (): void => {
      for (; running < Math.min(concurrency, mostCalls) && results.length < mostResults; running++) {
        results.push(chunks.next().then(call));
        results.at(-1)!.then(afterCall, () => {}); // an error is thrown in its turn
      }
    };
    const afterCall = (result: Result | undefined): void => {
      running--;
      if (result) startCalls();
    };
    options?.signal?.addEventListener('abort', abort);
    try {
      for (; ; results.shift()) {
        startCalls();
        const result = await results[0];
        if (options?.signal?.aborted) throw abortError(options.signal);
        if (!result) return;
        yield result;
      }
    } finally {
      options?.signal?.removeEventListener('abort', abort);
      abort();
      if (!source._readableState.endEmitted) source.on('error', () => {}).destroy(abortError());
    }
  })();
}

/** Each possible call takes a promise, also if the stream is short. */
const mostCalls = 1000;

function operator(generate: (results: AsyncGenerator<Result>) => AsyncIterable<unknown>): Callback {
  return function (this: Readable, f: Callback, options?: Options) {
    return readableFrom(generate(resultsOf(this, f, options)));
  };
}

/** Adds the option signal to an operator of handlers. */
function counting(plain: Callback): Callback {
  return function (this: Readable, count: unknown, options?: Options) {
    if (Number(count) < 0) throw outOfRange('number', '>= 0', count);
    return abortable(plain.call(this, Number(count)) as Readable, options);
  };
}

export const operators = {
  drop: counting(Reflect.get(Readable.prototype, 'drop')),
  take: counting(Reflect.get(Readable.prototype, 'take')),
  map: operator(async function* (results) {
    for await (const { value } of results) yield value;
  }),
  filter: operator(async function* (results) {
    for await (const { chunk, value } of results) if (value) yield chunk;
  }),
  flatMap: operator(async function* (results) {
    for await (const { value } of results) yield* value as AsyncIterable<unknown>;
  }),
  async forEach(this: Readable, f: Callback, options?: Options): Promise<void> {
    for await (const _ of resultsOf(this, f, options));
  },
  async toArray(this: Readable, options?: Options): Promise<unknown[]> {
    return Array.fromAsync(abortable(this, options));
  },
};
