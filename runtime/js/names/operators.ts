// The operators of Readable with their options, which those of handlers lack.

import type { Callback } from '../core/context';
import { AbortController, type AbortSignal } from '../events';
import { abortError, checkFunction, checkInteger } from '../node/errors';
import { addAbortSignal } from '../node/stream_base';
import { type Readable, readableFrom } from '../node/stream_readable';

export type Options = { signal?: AbortSignal; concurrency?: number };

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
    const running: Promise<Result | undefined>[] = [];
    options?.signal?.addEventListener('abort', abort);
    try {
      for (;;) {
        while (running.length < Math.min(concurrency, mostCalls)) {
          running.push(chunks.next().then(call));
          running.at(-1)!.catch(() => {}); // it is thrown in its turn
        }
        const result = await running.shift();
        if (options?.signal?.aborted) throw abortError(options.signal);
        if (!result) return;
        yield result;
      }
    } finally {
      options?.signal?.removeEventListener('abort', abort);
      abort();
      if (!source._readableState.endEmitted) source.destroy(abortError());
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

export const operators = {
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
