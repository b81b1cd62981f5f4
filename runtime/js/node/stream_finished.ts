import type { AbortSignal } from '../events';
import { nextTick } from '../core/ticks';
import { isReadableStream, type ReadableStream, readableOf } from '../streams/readable-stream';
import { abortError, checkFunction, invalidType, nodeError } from './errors';
import { listen } from './events';
import { type Done, Stream } from './stream_base';

export interface Sides {
  readable?: boolean;
  writable?: boolean;
  signal?: AbortSignal;
}

export const prematureClose = (): Error => nodeError(Error, 'ERR_STREAM_PREMATURE_CLOSE', 'Premature close');

/** Calls done once, when a stream has ended or failed. The result removes the listeners. */
export function finished(stream: Stream & Sides, options: Sides, done: Done): () => void {
  if (isReadableStream(stream)) return finished(eventsOf(stream), options, done);
  if (typeof stream?.on !== 'function') throw invalidType('stream', 'an instance of Stream', stream);
  checkFunction('callback', done);
  const { _readableState: reading, _writableState: writing } = stream;
  const state = reading ?? writing;
  const [reads, writes] = [Boolean(reading ?? stream.readable), Boolean(writing ?? stream.writable)];
  let toEnd = reads && options.readable !== false && !reading?.endEmitted;
  let toFinish =
    writes && options.writable !== false && !(stream as { writableFinished?: boolean }).writableFinished && !writing?.finished;
  // The stream's own clean-up may still fail, so its close counts if it is sure to come.
  const ignoresSide = (reads && options.readable === false) || (writes && options.writable === false);
  const isResponse = !state && 'writeContinue' in stream;
  let closes = (isResponse || (state?.autoDestroy && state.emitClose)) && !ignoresSide;
  // Old streams have no event finish.
  const isOld = !writing && !('writableFinished' in stream);
  let called = false;
  const settle = (error?: unknown): void => {
    if (called) return;
    called = true;
    stopSignal?.();
    if (error) done.call(stream, error);
    else done.call(stream);
  };
  const closed = (): void => {
    if (isOld && !stream.writable) toFinish = false;
    const isEarly = toFinish || (toEnd && !(reading?.ended && reading.length === 0));
    settle(state?.errored ?? (isEarly && prematureClose()));
  };
  const check = (): unknown => !toEnd && !toFinish && !closes && settle();
  const stops = [
    listen(stream, 'end', () => {
      toEnd = false;
      if (isOld && !stream.writable) toFinish = false;
      closes &&= !reading?.destroyed; // old packages set that themselves, and never close
      check();
    }),
    listen(stream, 'finish', () => {
      toFinish = false;
      check();
    }),
    listen(stream, 'error', settle),
    listen(stream, 'close', closed),
  ];
  const { signal } = options;
  const stopSignal = signal && listen(signal, 'abort', () => settle(abortError(signal)));
  if (signal?.aborted) nextTick(() => settle(abortError(signal)));
  else if ((state ?? (stream as { closed?: boolean })).closed || state?.errorEmitted) nextTick(closed);
  else if (state) nextTick(check);
  return () => {
    called = true;
    for (const stop of [...stops, stopSignal]) stop?.();
  };
}

/** Returns an emitter for the end of a stream of the web, which stays unlocked. */
function eventsOf(stream: ReadableStream): Stream {
  const [web, events] = [readableOf(stream), new Stream().on('error', () => {})];
  const earlier = web.onEnd;
  const emit = (): void => nextTick(() => events.emit(web.state === 'errored' ? 'error' : 'close', web.storedError));
  if (web.state !== 'readable') emit();
  web.onEnd = () => {
    earlier?.();
    emit();
  };
  return events;
}
