import { AbortController, type AbortSignal } from '../events';
import { ReadableStream, TransformStream, WritableStream } from '../streams';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { abortError, nodeError } from './errors';
import { listen } from './events';
import { Closable, type Done, type Sink } from './stream_base';
import { finished, prematureClose } from './stream_finished';
import { type Readable, readableFrom } from './stream_readable';
import { duplexFromWeb, readableFromWeb, writableFromWeb } from './stream_web';

export interface PipelineOptions {
  signal?: AbortSignal;
  end?: boolean;
}

export const isStream = (value: unknown): value is Closable => typeof (value as Closable | undefined)?.on === 'function';

export function fromWeb(stage: unknown): unknown {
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
  /** The caller may go on to read the last stream, and must then get its errors. */
  let releaseLast: (() => void) | undefined;
  const settle = (error?: unknown): void => {
    if (ended || (!error && --open > 0)) return;
    ended = true;
    stopSignal?.();
    if (error) {
      controller.abort();
      destroyAll(streams, error, () => done(error, result));
    } else {
      releaseLast?.();
      nextTick(() => done(undefined, result));
    }
  };
  const { signal } = options;
  const stopSignal = signal && listen(signal, 'abort', () => settle(abortError(signal)));
  // A function that throws in its loop aborts its source first. That must not hide its own error,
  // so the abort waits for the last stage.
  let aborted: unknown;
  let last: Done | undefined;
  const expect = (feedsFunction = false): Done => {
    const report: Done = (error) => {
      if (report === last) {
        last = undefined;
        settle(error ?? aborted);
      } else if (last && feedsFunction && (error as Error | undefined)?.name === 'AbortError') aborted = error;
      else settle(error);
    };
    open++;
    last = report;
    return report;
  };
  const watch = (stream: Closable, readable: boolean, writable: boolean, next?: unknown): void => {
    streams.push(stream);
    const report = expect(typeof next === 'function');
    // The last function may leave its loop over the source early. Then only its own result counts.
    const mayBeLeft = typeof next === 'function' && stages.length === 2;
    const stop = finished(stream, { readable, writable }, (error) =>
      report(mayBeLeft && (error as Error | undefined)?.name === 'AbortError' ? undefined : error),
    );
    releaseLast = next === undefined && (stream as Readable).readable ? stop : undefined;
  };

  let previous: unknown;
  for (const [n, given] of stages.entries()) {
    const stage = fromWeb(given);
    const isLast = n === stages.length - 1;
    if (typeof stage === 'function') {
      previous = n === 0 ? stage({ signal: controller.signal }) : stage(previous, { signal: controller.signal });
      if (!isLast) continue;
      if (Symbol.asyncIterator in Object(previous)) {
        const output = readableFrom(previous as AsyncIterable<unknown>);
        watch(output, true, false);
        nextTick(() => output._readableState.flowing ?? output.resume()); // unless the caller reads it
        previous = output;
        continue;
      }
      const report = expect();
      Promise.resolve(previous).then(
        (value) => {
          result = value;
          report();
        },
        (error) => report(error ?? abortError()),
      );
    } else if (n === 0) {
      if (isStream(stage)) watch(stage, true, false, stages[1]);
      previous = stage;
    } else {
      const source = isStream(previous) ? (previous as Readable) : readableFrom(previous as Iterable<unknown>);
      if (source !== previous) watch(source, true, false, stage);
      // The output of the process has no end.
      const end = !isLast || (options.end !== false && typeof (stage as Sink).end === 'function');
      if (end) watch(stage as Closable, !isLast, true, stages[n + 1]);
      if (end) onEarlyClose(source, stage as Sink, () => aborted || settle(prematureClose()));
      previous = source.pipe(stage as Sink, { end });
    }
  }
  if (signal?.aborted) settle(abortError(signal));
  return previous;
}

/** A target that somebody else has ended reports no error, and its source would wait forever. */
function onEarlyClose(source: Readable, target: Sink, report: () => void): void {
  if (source._readableState?.endEmitted) return;
  source.once('end', listen(target, 'close', report));
}

/** Calls done when the written files have closed, so that it can delete them. Other targets may never close. */
function destroyAll(streams: Closable[], error: unknown, done: () => void): void {
  let open = 1;
  const closed = (): unknown => --open === 0 && done();
  for (const stream of streams) {
    // After an AbortError, a server can still answer its request. A client's response gets no error,
    // because its request would emit that, too.
    if ('_consuming' in stream) stream.destroy(Reflect.get(stream, 'method') ? abortError() : undefined);
    else stream.destroy?.(error);
    const state = stream._writableState;
    if (!('fd' in stream) || stream.destroy !== Closable.prototype.destroy || !state?.emitClose || state.closed) continue;
    open++;
    stream.once('close', closed);
  }
  nextTick(closed);
}
