// ChildProcess of node:child_process.

import { host } from '../core/host';
import { nextTick } from '../core/ticks';
import { startTimer, stopTimer } from '../core/timers';
import { Socket } from '../net/socket';
import { abortError, checkSignal } from '../node/errors';
import { EventEmitter, listen } from '../node/events';
import { PassThrough, type Readable, type Writable } from '../node/stream';
import { hold } from '../process/alive';
import { type Call, launch, type Options, pipeOf, spawnArgsOf, stdioOf } from './call';
import { openChannel } from './channel';
import { outcomeOf, signalNumber } from './command';
import { channelOfChild, retryAll, Stream, whenEnded } from './host';

/** Returns the parent's end of a child's input (0), output or errors. */
export function socketOf(number: number, fd: number): Socket {
  const socket = new Socket();
  if (fd === 0) socket.pause().once('finish', () => socket.destroy());
  socket._open(new Stream(number), '', '');
  return Object.assign(socket, fd === 0 ? { readable: false } : {});
}

export class ChildProcess extends EventEmitter {
  pid: number | undefined;
  connected = false;
  killed = false;
  exitCode: number | null = null;
  signalCode: string | null = null;
  spawnfile: string | null = null;
  spawnargs: string[] = [];
  stdin: Writable | null = null;
  stdout: Readable | null = null;
  stderr: Readable | null = null;
  stdio: unknown[] = [];
  #runs = false;
  /** The parent's stream that is the child's input. */
  #borrowed: Stream | undefined;
  /** How many of the exit, the channel and the streams for output are still to come. */
  #open = 1;

  static start(call: Call): ChildProcess {
    const { signal } = call.options;
    if (signal) checkSignal(signal);
    const [child, started] = [new ChildProcess(), launch('spawn', call)];
    child.spawnargs = spawnArgsOf(call);
    child.spawnfile = child.spawnargs[0];
    if (Array.isArray(started)) child.#connect(started, call.options);
    else child.#fail(started);
    return child;
  }

  #fail(error: Error & { errno: number }): void {
    const streams = [new PassThrough().resume(), new PassThrough().end(), new PassThrough().end()];
    Object.assign(this, { stdin: streams[0], stdout: streams[1], stderr: streams[2], stdio: streams, send: () => false });
    nextTick(() => {
      this.exitCode = error.errno;
      this.emit('error', error);
      nextTick(() => this.emit('close', error.errno, null));
    });
  }

  #connect([pid, ...ends]: number[], options: Options): void {
    [this.pid, this.#runs] = [pid, true];
    this.ref();
    const sockets = ends.slice(0, channelOfChild).map((number, fd) => (number ? socketOf(number, fd) : null));
    const stdio = stdioOf(options);
    this.stdio = stdio.map((_, fd) => sockets[fd] ?? null);
    for (const socket of sockets.slice(1)) {
      if (!socket) continue;
      this.#open++;
      socket.once('close', () => this.#close());
    }
    this.#borrowed = pipeOf(stdio[0]);
    if (this.#borrowed) this.#borrowed.borrowers++;
    Object.assign(this, { stdin: this.stdio[0], stdout: this.stdio[1], stderr: this.stdio[2] });
    // The event exit follows the last message.
    const watch = (): void => whenEnded(pid, (exit) => this.#ended(outcomeOf(pid, exit), sockets));
    if (ends[channelOfChild]) openChannel(this, ends[channelOfChild], options.serialization === 'advanced', () => true, watch);
    else watch();
    nextTick(() => this.emit('spawn'));
    this.#limit(options);
  }

  #limit({ timeout, signal, killSignal }: Options): void {
    if (timeout) {
      const timer = startTimer(() => this.kill(killSignal), timeout);
      this.once('exit', () => stopTimer(timer));
    }
    const abort = (): unknown => this.kill(killSignal) && this.emit('error', abortError(signal));
    if (signal?.aborted) nextTick(abort);
    else if (signal) this.once('exit', listen(signal, 'abort', abort));
  }

  #ended(outcome: [number | null, string | null], [input, ...outputs]: (Socket | null)[]): void {
    [this.exitCode, this.signalCode] = outcome;
    this.#runs = false;
    hold(this, false);
    input?.destroy();
    if (this.#borrowed && --this.#borrowed.borrowers === 0) retryAll();
    nextTick(() => {
      for (const socket of outputs) if (socket?.listenerCount('readable') === 0 && !socket.isPaused()) socket.resume();
      this.#close();
    });
    this.emit('exit', ...outcome);
  }

  #close(): void {
    if (--this.#open === 0) this.emit('close', this.exitCode, this.signalCode);
  }

  kill(signal?: string | number): boolean {
    const number = signalNumber(signal ?? undefined);
    if (!this.#runs) return false;
    host.childSignal(this.pid!, number); // as in Linux, a child exists until its parent has learned of its end
    this.killed = true;
    return true;
  }

  [Symbol.dispose](): void {
    if (!this.killed) this.kill();
  }

  ref(): void {
    hold(this, this.#runs);
  }

  unref(): void {
    hold(this, false);
  }
}
