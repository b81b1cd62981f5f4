import { AbortController, type AbortSignal } from '../events';
import { ReadableStream, TransformStream, WritableStream } from '../streams';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { abortError, nodeError } from './errors';
import { listen } from './events';
import type { Closable, Sink } from './stream_base';
import { finished } from './stream_finished';
import { type Readable, readableFrom } from './stream_readable';
import { duplexFromWeb, readableFromWeb, writableFromWeb } from './stream_web';

export interface PipelineOptions {
  signal?: AbortSignal;
  end?: boolean;
}

const isStream = (value: unknown): value is Closable => typeof (value as Closable | undefined)?.on === 'function';

function fromWeb(stage: unknown): unknown {
  if (stage instanceof ReadableStream) return readableFromWeb(stage);
  if (stage instanceof WritableStream) return writableFromWeb(stage);
  const isPair = stage instanceof TransformStream || Object(stage).readable instanceof ReadableStream;
  return isPair ? duplexFromWeb(stage as TransformStream) : stage;
}

/**
 * Connects streams, iterables and functions of an iterable, and returns the last stage. The first
 * error destroys all streams.
 */
export function connect(stages: unknown[], options: PipelineOptions, done: Callback): unknown {
  if (stages.length < 2) throw nodeError(TypeError, 'ERR_MISSING_ARGS', 'The "streams" argument must be specified');
  const controller = new AbortController();
  const streams: Closable[] = [];
  let open = 0;
  let ended = false;
  let result: unknown;
  const settle = (error?: unknown): void => {
    if (ended || (!error && --open > 0)) return;
    ended = true;
    stopSignal?.();
    if (error) {
      controller.abort();
      for (const stream of streams) stream.destroy?.(error);
    }
    nextTick(() => done(error || undefined, result));
  };
  const { signal } = options;
  const stopSignal = signal && listen(signal, 'abort', () => settle(abortError(signal)));
  const watch = (stream: Closable, readable: boolean, writable: boolean): void => {
    streams.push(stream);
    open++;
    finished(stream, { readable, writable }, settle);
  };

  let previous: unknown;
  for (const [n, given] of stages.entries()) {
    const stage = fromWeb(given);
    const isLast = n === stages.length - 1;
    if (typeof stage === 'function') {
      previous = n === 0 ? stage({ signal: controller.signal }) : stage(previous, { signal: controller.signal });
      if (!isLast) continue;
      open++;
      consume(previous).then(
        (value) => {
          result = value;
          settle();
        },
        (error) => settle(error ?? abortError()),
      );
    } else if (n === 0) {
      if (isStream(stage)) watch(stage, true, false);
      previous = stage;
    } else {
      const source = isStream(previous) ? (previous as Readable) : readableFrom(previous as Iterable<unknown>);
      if (source !== previous) watch(source, true, false);
      // The output of the process has no end.
      const end = !isLast || (options.end !== false && typeof (stage as Sink).end === 'function');
      if (end) watch(stage as Closable, !isLast, true);
      previous = source.pipe(stage as Sink, { end });
    }
  }
  if (signal?.aborted) settle(abortError(signal));
  return previous;
}

/** Waits for the result of the last function, which is a promise or an iterable. */
async function consume(result: unknown): Promise<unknown> {
  if (!(Symbol.asyncIterator in Object(result))) return result;
  for await (const _ of result as AsyncIterable<unknown>);
  return undefined;
}
