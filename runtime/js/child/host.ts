// The host's functions for children, and how a guest waits for them.

import { host } from '../core/host';
import { startTimer } from '../core/timers';
import { type Chunk, type Received, systemError, type Wire } from '../net/wire';
import type { Done } from '../node/stream_base';
import type { Program } from '../project';

/** A child without a code has a signal. failure says why the node has ended it. */
export interface Exit {
  code: number;
  signal: number;
  failure: string;
}

declare module '../core/host' {
  interface Host {
    /** Returns nothing in the main process. piped says which of the first streams exist. */
    childSelf(): [pid: number, start: string, piped: boolean[]] | undefined;
    /** Returns the id of a new child, and for each of its first streams the parent's end or 0. */
    childStart(start: string, streams: number[]): number[];
    childExit(pid: number): Exit | undefined;
    /** Blocks the guest until something may have changed. */
    childAwait(milliseconds: number): void;
    /** Returns null at the end, and nothing if the guest must wait. A message is what one write has sent. */
    childRead(stream: number, message: boolean): Uint8Array | null | undefined;
    /** Takes all chunks. It returns 0 if the writer should wait, and -1 if nobody reads. */
    childWrite(stream: number, chunks: Chunk[]): number;
    childClose(stream: number, both: boolean): void;
    childSignal(pid: number, signal: number): boolean;
    childHandle(signal: number, listens: boolean): void;
    /** Returns a bit for each signal that has arrived. */
    childSignals(): number;
    /** Returns false if another guest of the process has the port, unless both share it. */
    childListen(port: string, opens: boolean, shared: boolean): boolean;
    childHasPort(port: string): boolean;
    childDial(port: string): number | undefined;
    childAccept(): [port: string, stream: number][];
  }
}

/** What a child gets as a stream, unless it inherits one: a stream by its number, or a file by its negated descriptor. */
export const [newPipe, ignored] = [-2, -1];

/** The number of a child's stream for messages. */
export const channelOfChild = 3;

/** What a parent tells its child. */
export interface Start {
  program: Program;
  execArgv: string[];
  args: string[];
  env: Record<string, string>;
  cwd: string;
  ppid: number;
  address: string;
  /** A worker has the ids of its process. */
  worker?: { pid: number; name: string };
  advanced?: boolean;
}

const described = host.childSelf();

/** It is undefined in the main process. */
export const self = described && { pid: described[0], start: JSON.parse(described[1]) as Start, piped: described[2] };

/** The part for workers sets this. It gives the parent an error that nothing has caught. */
export const worker: { fail?: (error: unknown) => void } = {};

const waiting = new Set<() => void>();

/** Calls a function once, after the next change. That doesn't keep the process alive. */
export function whenChanged(retry: () => void): void {
  waiting.add(retry);
}

export function retryAll(): void {
  for (const retry of waiting) startTimer(retry, 0);
  waiting.clear();
}

/** A stream between two guests. */
export class Stream implements Wire {
  /** How many children have it as their input. Meanwhile, the parent reads nothing. */
  borrowers = 0;
  #closed = false;

  constructor(
    readonly number: number,
    private readonly hasMessages = false,
  ) {}

  /** Returns null at the end, and nothing if more may follow. */
  take(): Uint8Array | null | undefined {
    return this.#closed ? null : host.childRead(this.number, this.hasMessages);
  }

  /** Returns the result of childWrite. */
  put(chunks: Chunk[]): number {
    return this.#closed ? -1 : host.childWrite(this.number, chunks);
  }

  /** Each read is a task of its own, so that a fast writer doesn't keep other tasks from running. */
  read(done: Received): void {
    const attempt = (): void => {
      const chunk = this.borrowers > 0 && !this.#closed ? undefined : this.take();
      if (chunk === undefined) whenChanged(attempt);
      else done(null, chunk);
    };
    startTimer(attempt, 0);
  }

  write(chunks: Chunk[], done: Done): void {
    let result: number;
    try {
      result = this.put(chunks);
    } catch (error) {
      done(error);
      return;
    }
    if (result === 0) whenChanged(() => this.write([], done));
    else done(result < 0 ? systemError('EPIPE', 'write') : null);
  }

  shutdown(): void {
    if (!this.#closed) host.childClose(this.number, false);
  }

  close(): void {
    if (!this.#closed) host.childClose(this.number, true);
    this.#closed = true;
  }
}

/** Calls a function when a child has ended. */
export function whenEnded(pid: number, done: (exit: Exit) => void): void {
  const attempt = (): void => {
    const exit = host.childExit(pid);
    if (exit) done(exit);
    else whenChanged(attempt);
  };
  startTimer(attempt, 0);
}
