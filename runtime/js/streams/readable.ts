// The state of a readable stream, of its reader, and of a controller for any kind of chunk.

import { fulfilled, nothing, Outcome, rejected, resolved, upon } from './promises';
import { Queue } from './queue';

/** Gets the answer to one read, possibly at once. A BYOB read gets its buffer back in close. */
export interface ReadRequest<R> {
  chunk(value: R): void;
  close(value?: R): void;
  error(error: unknown): void;
}

/** Where chunks come from. If pull returns no promise, it has finished. */
export interface Source {
  pull(): Promise<unknown> | undefined;
  cancel(reason: unknown): Promise<unknown>;
}

/** A stream with its controller. Subclasses decide how chunks are queued. */
export abstract class Readable<R> {
  state: 'readable' | 'closed' | 'errored' = 'readable';
  storedError: unknown;
  disturbed = false;
  reader: Reader<R> | undefined;
  /** How many bytes the stream has in all, if that is known. */
  length: number | undefined;
  /** It is called when the stream closes or fails. Only node:stream sets it. */
  declare onEnd?: () => void;

  protected readonly queue = new Queue<R>();
  protected closeRequested = false;
  /** It is dropped when the stream ends, so that it can be collected. */
  protected source: Source | undefined;
  readonly #highWaterMark: number;
  /** It is true while the source starts or pulls. */
  #busy = false;
  #pullAgain = false;

  constructor(source: Source, highWaterMark: number) {
    this.source = source;
    this.#highWaterMark = highWaterMark;
  }

  /** Calls the source's start, and pulls only after its result has settled. */
  start(start: () => unknown = nothing): this {
    this.#busy = true;
    const started = resolved(start());
    this.#pullAgain = true;
    this.#await(started);
    return this;
  }

  get desiredSize(): number | null {
    if (this.state === 'readable') return this.#highWaterMark - this.queue.size;
    return this.state === 'closed' ? 0 : null;
  }

  /** Reports whether the source may still enqueue or close. */
  get open(): boolean {
    return this.state === 'readable' && !this.closeRequested;
  }

  /** Reports whether a reader waits, or the queue has room. */
  get wantsMore(): boolean {
    return this.open && (this.waiting > 0 || this.#highWaterMark > this.queue.size);
  }

  abstract enqueue(chunk: R): void;

  /** Closes the stream once the queue is empty. */
  abstract close(): void;

  /** Is like close, for our own sources. They don't know whether the reader has brought a buffer. */
  end(): void {
    this.close();
  }

  /** Answers a default reader's request, or keeps it. The stream is readable. */
  abstract serve(request: ReadRequest<R>): void;

  /** Is called before a reader releases its lock. */
  release(): void {}

  error(error: unknown): void {
    if (this.state !== 'readable') return;
    this.discard();
    this.source = undefined;
    this.state = 'errored';
    this.storedError = error;
    this.onEnd?.();
    this.reader?.closed.reject(error);
    this.reader?.failRequests(error);
  }

  cancel(reason: unknown): Promise<void> {
    this.disturbed = true;
    if (this.state === 'closed') return fulfilled();
    if (this.state === 'errored') return rejected(this.storedError);
    const source = this.source!;
    this.finish();
    this.reader?.closeRequests();
    this.discard();
    return upon(source.cancel(reason), nothing);
  }

  protected get waiting(): number {
    return this.reader ? this.reader.requests.size : 0;
  }

  protected discard(): void {
    this.queue.clear();
  }

  /** Closes the stream now. BYOB reads wait until the source returns their buffers. */
  protected finish(): void {
    this.source = undefined;
    this.state = 'closed';
    this.onEnd?.();
    this.reader?.closed.resolve();
    if (this.reader && !this.reader.byob) this.reader.closeRequests();
  }

  /** Is called after a reader has taken something from the queue. */
  protected drained(): void {
    if (this.closeRequested && !this.queue.first) this.finish();
    else this.pullIfNeeded();
  }

  protected pullIfNeeded(): void {
    if (!this.wantsMore) return;
    if (this.#busy) {
      this.#pullAgain = true;
      return;
    }
    do {
      this.#busy = true;
      this.#pullAgain = false;
      const pulled = this.source!.pull();
      if (pulled) {
        this.#await(pulled);
        return;
      }
      this.#busy = false;
    } while (this.#pullAgain && this.wantsMore);
  }

  #await(work: Promise<unknown>): void {
    upon(
      work,
      () => {
        this.#busy = false;
        if (this.#pullAgain) this.pullIfNeeded();
      },
      (error) => this.error(error),
    );
  }
}

/** A stream of any values. */
export class ValueReadable<R> extends Readable<R> {
  readonly #size: ((chunk: R) => number) | undefined;

  constructor(source: Source, highWaterMark: number, size?: (chunk: R) => number) {
    super(source, highWaterMark);
    this.#size = size;
  }

  enqueue(chunk: R): void {
    if (!this.open) return;
    if (this.waiting > 0) {
      this.reader!.requests.shift().chunk(chunk);
    } else {
      const size = this.#size;
      try {
        this.queue.push(chunk, size ? +size(chunk) : 1);
      } catch (error) {
        this.error(error);
        throw error;
      }
    }
    this.pullIfNeeded();
  }

  close(): void {
    if (!this.open) return;
    this.closeRequested = true;
    if (!this.queue.first) this.finish();
  }

  serve(request: ReadRequest<R>): void {
    if (this.queue.first) {
      const chunk = this.queue.shift();
      this.drained();
      request.chunk(chunk);
    } else {
      this.reader!.requests.push(request, 1);
      this.pullIfNeeded();
    }
  }
}

export function lockedError(action: string): TypeError {
  return new TypeError(`can't ${action} a ReadableStream that is locked: release its reader first`);
}

export function releasedError(): TypeError {
  return new TypeError('this reader has released its stream');
}

/** Holds the lock of a stream. */
export class Reader<R> {
  /** It is undefined after the release. */
  stream: Readable<R> | undefined;
  readonly byob: boolean;
  readonly requests = new Queue<ReadRequest<R>>();
  readonly closed = new Outcome();

  constructor(stream: Readable<R>, byob = false) {
    if (stream.reader) throw lockedError('read');
    this.stream = stream;
    this.byob = byob;
    stream.reader = this;
    if (stream.state === 'closed') this.closed.resolve();
    else if (stream.state === 'errored') this.closed.reject(stream.storedError);
  }

  read(request: ReadRequest<R>): void {
    const { stream } = this;
    if (!stream) {
      request.error(releasedError());
      return;
    }
    stream.disturbed = true;
    if (stream.state === 'readable') stream.serve(request);
    else if (stream.state === 'closed') request.close();
    else request.error(stream.storedError);
  }

  cancel(reason: unknown): Promise<void> {
    return this.stream ? this.stream.cancel(reason) : rejected(releasedError());
  }

  release(): void {
    if (!this.stream) return;
    const error = releasedError();
    this.closed.reject(error);
    this.stream.release();
    this.stream.reader = undefined;
    this.stream = undefined;
    this.failRequests(error);
  }

  closeRequests(): void {
    while (this.requests.first) this.requests.shift().close();
  }

  failRequests(error: unknown): void {
    while (this.requests.first) this.requests.shift().error(error);
  }
}
