import { AbortController, type AbortSignal } from '../events';
import { ReadableStream, TransformStream, WritableStream } from '../streams';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { Buffer } from './buffer';
import { abortError, invalidReturn, invalidType, type NodeError, nodeError } from './errors';
import { listen } from './events';
import { Closable, type Done, discard, isOutput, type Sink } from './stream_base';
import { PassThrough } from './stream_duplex';
import { finished, prematureClose } from './stream_finished';
import { chunksOf, type Readable } from './stream_readable';
import { duplexFromWeb, readableFromWeb, writableFromWeb } from './stream_web';
import { destroyedError } from './stream_writable';

export interface PipelineOptions {
  signal?: AbortSignal;
  end?: boolean;
  /** The caller can't read what the last function gives. */
  dropsOutput?: boolean;
}

type Values = Iterable<unknown> | AsyncIterable<unknown>;
type Target = Closable & Sink;

export const isStream = (value: unknown): value is Closable => typeof (value as Closable | undefined)?.on === 'function';

const isAsyncIterable = (value: unknown): value is AsyncIterable<unknown> =>
  typeof Object(value)[Symbol.asyncIterator] === 'function';

export const isIterable = (value: unknown): value is Values =>
  isAsyncIterable(value) || typeof Object(value)[Symbol.iterator] === 'function';

export function fromWeb(stage: unknown): unknown {
  if (stage instanceof ReadableStream) return readableFromWeb(stage);
  if (stage instanceof WritableStream) return writableFromWeb(stage);
  const isPair = stage instanceof TransformStream || Object(stage).readable instanceof ReadableStream;
  return isPair ? duplexFromWeb(stage as TransformStream) : stage;
}

/** Reports whether an error only says that a stream was stopped. The cause may be reported later. */
const isSymptom = (error: unknown): boolean =>
  (error as NodeError).name === 'AbortError' || (error as NodeError).code === 'ERR_STREAM_PREMATURE_CLOSE';

/** Pipeline represents one call of pipeline: what it still waits for, and its outcome. */
class Pipeline {
  /** The streams that the pipeline destroys when it fails or ends. */
  readonly #unfinished = new Set<Closable>();
  /** The streams that stand for those of the web. They don't close while a write has stalled. */
  readonly adapters = new Set<unknown>();
  /** The streams whose end a successful pipeline waits for. */
  readonly #awaited = new Set<Closable>();
  /** The streams whose close a failed pipeline waits for. */
  readonly #closing = new Set<Closable>();
  /** The number of loops and functions that are running. */
  #tasks = 0;
  /** These remove listeners after a success, so that the caller gets later errors of the last stream. */
  readonly #releases: (() => void)[] = [];
  #controller: AbortController | undefined;
  readonly #stopSignal: (() => void) | undefined;
  #error: unknown;
  #result: unknown;
  #ended = false;

  constructor(
    private readonly outerSignal: AbortSignal | undefined,
    private readonly done: Callback,
  ) {
    this.#stopSignal = outerSignal && listen(outerSignal, 'abort', () => this.fail(abortError(outerSignal)));
  }

  /** Tells the functions that the pipeline has failed or ended. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  /** Fails with the errors of a stream, and waits for the given sides. A function's loop may leave its stream early. */
  watch(stream: Closable, readable: boolean, writable: boolean, next: unknown): void {
    const feedsFunction = typeof next === 'function';
    const stops = [listen(stream, 'error', (error) => error && !isSymptom(error) && this.fail(error))];
    const report: Done = (error) => {
      const state = stream._readableState;
      // Some streams emit close while their last chunks still wait.
      if (error && readable && !writable && state?.ended && !state.destroyed && !state.errored && isSymptom(error)) {
        stream.once('end', report);
        return;
      }
      const wasLeft = error && feedsFunction && stream._writableState?.finalCalled && isSymptom(error);
      if (error && !wasLeft) return this.fail(error);
      if (!feedsFunction || state?.endEmitted) this.#unfinished.delete(stream);
      this.#awaited.delete(stream);
      this.#endIfDone();
    };
    this.#unfinished.add(stream);
    if (this.#error) discard(stream, this.#error); // an earlier function has aborted the signal at once
    if (feedsFunction) stream.once('end', () => this.#awaited.has(stream) || this.#unfinished.delete(stream));
    if (readable || writable) {
      this.#awaited.add(stream);
      stops.push(finished(stream, { readable, writable }, report));
    }
    if (next === undefined && (stream as Readable).readable) this.#releases.push(...stops);
  }

  /** Fails with the errors of a last stream that stays open. */
  borrow(stream: Closable): void {
    this.#releases.push(listen(stream, 'error', (error) => this.fail(error)));
  }

  pipe(source: Readable, target: Target, end: boolean): void {
    // A target that somebody else has ended reports no error, and its source would wait forever.
    if (!source._readableState?.endEmitted) source.once('end', this.#failAtClose(target));
    source.pipe(target, { end });
  }

  /** Writes the values of an iterable as fast as the target takes them. */
  async pump(values: Values, target: Target, end: boolean): Promise<void> {
    let wake = (): void => {};
    const stops = [this.#failAtClose(target), listen(target, 'drain', () => wake()), listen(this.signal, 'abort', () => wake())];
    const drained = (): Promise<void> => new Promise((resolve) => (wake = resolve));
    try {
      if (target.writableNeedDrain) await drained();
      let count = 0;
      for await (const chunk of values) {
        if (this.#error) return;
        const isFull = target.write(chunk) === false;
        if (isFull && target.closed) throw target.errored ?? prematureClose();
        if (isFull && !this.#error) await drained();
        // A write keeps its chunk until the next tick, which waits for all microtasks.
        else if (++count % 8 === 0) await new Promise<void>(nextTick);
        if (this.#error) return;
      }
    } finally {
      for (const stop of stops) stop();
      // The older engine leaves a loop before its generator has cleaned up. A second return waits for that.
      const isGenerator = Object(values)[Symbol.toStringTag] === 'AsyncGenerator';
      if (isGenerator && this.#error) await (values as AsyncGenerator).return(undefined);
    }
    if (end && !this.#error) target.end?.();
  }

  /** Makes the value of the last function the result, and the only chunk of the output. */
  async deliver(work: unknown, output?: PassThrough): Promise<void> {
    this.#result = await work;
    if (!output || this.#error) return;
    if (this.#result !== undefined && this.#result !== null) output.write(this.#result);
    output.end();
  }

  waitFor(task: Promise<void>): void {
    this.#tasks++;
    const end = (): void => {
      this.#tasks--;
      this.#endIfDone();
    };
    task.then(end, (error) => {
      this.fail(error ?? abortError());
      end();
    });
  }

  fail(error: unknown): void {
    if (this.#ended) return;
    const isFirst = !this.#error;
    if (isFirst || (isSymptom(this.#error) && !isSymptom(error) && !this.outerSignal?.aborted)) this.#error = error;
    if (isFirst) {
      for (const stream of this.#unfinished) this.#awaitClose(stream);
      this.#stop(error);
    }
    this.#endIfDone();
  }

  #failAtClose(target: Target): () => void {
    return listen(target, 'close', () => this.fail(target.errored ?? prematureClose()));
  }

  /** Streams with a destroy of their own may never emit close. */
  #awaitClose(stream: Closable): void {
    const state = stream._readableState ?? stream._writableState;
    if (stream.destroy !== Closable.prototype.destroy || !state?.emitClose || state.closed || this.adapters.has(stream)) return;
    this.#closing.add(stream);
    stream.once('close', () => {
      this.#closing.delete(stream);
      this.#endIfDone();
    });
  }

  #stop(reason: unknown): void {
    for (const stream of this.#unfinished) discard(stream, reason ?? destroyedError('pipe'));
    this.#controller?.abort();
  }

  #isWaiting(): boolean {
    if (!this.#error) return this.#tasks + this.#awaited.size > 0;
    // A time limit must also end a pipeline that has stalled. Files still close first, so that the caller can delete them.
    if (this.outerSignal?.aborted) return [...this.#closing].some((stream) => 'fd' in stream);
    return this.#tasks + this.#closing.size > 0;
  }

  #endIfDone(): void {
    if (this.#ended || this.#isWaiting()) return;
    this.#ended = true;
    this.#stopSignal?.();
    if (!this.#error) {
      this.#stop(undefined);
      for (const release of this.#releases) release();
    }
    nextTick(() => this.done(this.#error, this.#result));
  }
}

/**
 * Connects streams, iterables and functions of an iterable, and returns the last stream. The first
 * error destroys all streams that haven't finished.
 */
export function connect(given: unknown[], options: PipelineOptions, done: Callback): unknown {
  if (given.length < 2) throw nodeError(TypeError, 'ERR_MISSING_ARGS', 'The "streams" argument must be specified');
  const isClosed = (stage: unknown): boolean => isStream(stage) && (stage.closed || stage.destroyed);
  if (given.some((stage, n) => isStream(stage) && isClosed(given[n + 1])))
    throw nodeError(Error, 'ERR_STREAM_UNABLE_TO_PIPE', 'Cannot pipe to a closed or destroyed stream');
  const pipeline = new Pipeline(options.signal, done);
  let previous: unknown;
  for (const [n, original] of given.entries()) {
    const [stage, next] = [fromWeb(original), given[n + 1]];
    const feedsStream = next !== undefined && typeof next !== 'function';
    if (stage !== original) pipeline.adapters.add(stage);
    if (typeof stage === 'function') {
      const { signal } = pipeline;
      const result = n === 0 ? stage({ signal }) : stage(valuesOf(previous), { signal });
      previous = next === undefined ? outputOf(pipeline, result, options) : checkResult(result);
      if (feedsStream && isStream(previous)) pipeline.watch(previous, true, false, next);
    } else if (n === 0) {
      if (isStream(stage)) pipeline.watch(stage, feedsStream, false, next);
      previous = stage;
    } else {
      if (!isStream(stage)) throw invalidType(`streams[${n}]`, 'a stream or a function', stage);
      const target = stage as Target;
      // The output of a handler is no Stream, and has no end.
      const end = next !== undefined || (options.end !== false && !isOutput(target) && ('end' in target || 'pipe' in target));
      if (end) pipeline.watch(target, feedsStream, true, next);
      else pipeline.borrow(target);
      if (isStream(previous)) pipeline.pipe(previous as Readable, target, end);
      else pipeline.waitFor(pipeline.pump(valuesOf(isText(previous, target) ? [previous] : previous), target, end));
      previous = target;
    }
  }
  if (options.signal?.aborted) pipeline.fail(abortError(options.signal));
  return previous;
}

/** Reports whether a target can take a source as one chunk, in place of each character or byte. */
const isText = (source: unknown, target: Closable): boolean =>
  Buffer.isBuffer(source) || (typeof source === 'string' && !target._writableState?.objectMode);

function valuesOf(source: unknown): Values {
  if (isIterable(source)) return source;
  if (isStream(source)) return chunksOf(source as Readable);
  throw invalidType('source', 'a stream or an iterable', source);
}

function checkResult(result: unknown): unknown {
  if (isIterable(result) || isStream(result)) return result;
  throw invalidReturn('an iterable', result);
}

/** Returns the stream from which the caller can read what the last function gives. */
function outputOf(pipeline: Pipeline, result: unknown, { dropsOutput }: PipelineOptions): PassThrough | undefined {
  const hasValues = isAsyncIterable(result);
  if (!hasValues && !('then' in Object(result))) throw invalidReturn('an async iterable or a promise', result);
  if (dropsOutput && !hasValues) return void pipeline.waitFor(pipeline.deliver(result));
  const output = new PassThrough({ objectMode: true });
  if (dropsOutput) output.resume();
  pipeline.watch(output, false, true, undefined);
  pipeline.waitFor(hasValues ? pipeline.pump(result, output, true) : pipeline.deliver(result, output));
  return output;
}
