// node:worker_threads of a process. A worker is a child that shares no memory with its parent.

import { structuredClone } from '../clone';
import type { Callback } from '../core/context';
import { describe } from '../core/errors';
import { host } from '../core/host';
import { startTimer } from '../core/timers';
import type { MessageEvent, MessagePort } from '../events';
import { Socket } from '../net/socket';
import { invalidType, type NodeError, nodeError } from '../node/errors';
import { EventEmitter } from '../node/events';
import { lacks } from '../node/lacking';
import { resolve, workingDirectory } from '../node/path';
import process from '../node/process';
import { PassThrough, type Readable, type Writable } from '../node/stream';
import { hold } from '../process/alive';
import { type Command, commandOf, inheritedFlags, obstacleOf, pathOf, signalNumber, startChild } from './command';
import { channelOfChild, type Exit, ignored, newPipe, type Stream, self, whenEnded, worker } from './host';
import { Link, receiveMessageOnPort } from './link';
import { afterMessages } from './port';
import { socketOf } from './process';

interface Options {
  workerData?: unknown;
  transferList?: object[];
  env?: object | symbol;
  argv?: unknown[];
  execArgv?: string[];
  eval?: boolean;
  name?: string;
  stdin?: boolean;
  stdout?: boolean;
  stderr?: boolean;
}

const SHARE_ENV = Symbol.for('nodejs.worker_threads.SHARE_ENV');
let environmentData = new Map();

function commandFor(file: unknown, options: Options): Command {
  const isURL = typeof file === 'object' && file !== null && 'href' in file;
  if (typeof file !== 'string' && (!isURL || options.eval))
    throw invalidType('filename', 'of type string or an instance of URL', file);
  if (!options.eval && !isURL && !/^\.{0,2}\//.test(file as string)) {
    const rule = "The worker script or module filename must be an absolute path or a relative path starting with './' or '../'.";
    throw nodeError(TypeError, 'ERR_WORKER_PATH', `${rule} Received "${file}"`);
  }
  if (isURL && `${file}`.startsWith('data:'))
    throw nodeError(TypeError, 'ERR_OPTION_NOT_IMPLEMENTED', 'wasmatrix lacks workers from data: URLs; give it a file to run');
  const execArgv = options.execArgv ?? inheritedFlags();
  const what = options.eval ? [`--eval=${file}`] : [resolve(pathOf(file))];
  return { ...commandOf([...execArgv, ...what], workingDirectory.path), execArgv, args: (options.argv ?? []).map(String) };
}

/** Returns what stands for an error of a worker. Unlike a clone, it keeps its name and its properties. */
function restored([error, properties]: [unknown, object?]): unknown {
  return properties ? Object.assign(error as object, properties) : error;
}

/** Moves the last output of a worker into its stream, where the event exit finds it. */
function takeRest(socket: Socket): void {
  const stream = socket._handle as Stream | null;
  for (let chunk = stream?.take(); chunk; chunk = stream!.take()) socket.push(chunk);
  stream?.close();
}

class Worker extends EventEmitter {
  threadId: number;
  readonly threadName: string;
  readonly resourceLimits = {};
  readonly stdin: Writable | null;
  readonly stdout: Readable;
  readonly stderr: Readable;
  readonly #pid: number;
  readonly #port: MessagePort;
  #runs = true;
  /** The error that has ended the worker. Its event follows the last message. */
  #uncaught: [unknown] | undefined;

  constructor(file: unknown, options: Options = {}) {
    super();
    if (options.env === SHARE_ENV)
      throw nodeError(
        TypeError,
        'ERR_OPTION_NOT_IMPLEMENTED',
        'wasmatrix lacks SHARE_ENV; leave it out, and the worker gets a copy',
      );
    const command = commandFor(file, options);
    const obstacle = obstacleOf(command);
    if (obstacle) throw nodeError(Error, 'ERR_METHOD_NOT_IMPLEMENTED', obstacle);
    const sendData = Link.prepare('data', [options.workerData, environmentData], [...(options.transferList ?? [])], 1);
    this.threadName = options.name ?? '';
    const [pid, ...ends] = start(command, options);
    [this.#pid, this.threadId] = [pid, pid - 1];
    const link = new Link(ends[channelOfChild], true, (kind, value) => this.#told(kind, value));
    try {
      sendData(link);
    } catch (error) {
      this.terminate();
      throw error;
    }
    this.#port = link.port;
    this.#forwardMessages();
    const [stdin, stdout, stderr] = [0, 1, 2].map((fd) => (ends[fd] ? socketOf(ends[fd], fd).unref() : null));
    this.stdin = stdin as unknown as Writable | null;
    [this.stdout, this.stderr] = [stdout ?? new PassThrough().end(), stderr ?? new PassThrough().end()];
    this.ref();
  }

  /** As in Node.js, messages before the first listener are dropped, and those between two listeners wait. */
  #forwardMessages(): void {
    const port = this.#port as MessagePort & Pick<Worker, 'ref' | 'unref'>;
    const forward = ({ data }: MessageEvent): unknown => this.emit('message', data);
    const isOnly = (name: unknown): boolean => name === 'message' && this.listenerCount(name) === 0;
    port.addEventListener('message', forward);
    this.on('newListener', (name) => {
      if (!isOnly(name)) return;
      port.addEventListener('message', forward);
      port.ref();
    });
    this.on('removeListener', (name) => isOnly(name) && port.removeEventListener('message', forward));
  }

  #told(kind: string, value: unknown): void {
    if (kind === 'online') this.emit('online');
    else if (kind === 'error') this.#uncaught = value as [unknown];
    else if (kind === 'end') whenEnded(this.#pid, (exit) => afterMessages(this.#port, () => this.#ended(exit)));
  }

  #ended({ code, signal, failure }: Exit): void {
    [this.#runs, this.threadId] = [false, -1];
    hold(this, false);
    this.#port.close();
    this.stdin?.destroy();
    for (const stream of [this.stdout, this.stderr]) if (stream instanceof Socket) takeRest(stream);
    startTimer(() => this.emit('exit', signal === 0 ? code : 1), 0);
    if (this.#uncaught) this.emit('error', restored(this.#uncaught));
    if (this.#uncaught || !failure) return;
    const errorCode = failure.includes('memory') ? 'ERR_WORKER_OUT_OF_MEMORY' : 'ERR_WORKER_INIT_FAILED';
    this.emit('error', nodeError(Error, errorCode, `the worker has failed: ${failure}`));
  }

  postMessage(...args: Parameters<MessagePort['postMessage']>): void {
    if (this.#runs) this.#port.postMessage(...args);
  }

  terminate(): Promise<unknown> {
    if (!this.#runs) return Promise.resolve();
    this.ref();
    host.childSignal(this.#pid, signalNumber('SIGKILL'));
    return new Promise((resolve) => this.once('exit', resolve as Callback));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.terminate();
  }

  ref(): void {
    hold(this, this.#runs);
    (this.#port as unknown as Worker).ref();
  }

  unref(): void {
    hold(this, false);
    (this.#port as unknown as Worker).unref();
  }
}

Object.assign(
  Worker.prototype,
  lacks('worker_threads', 'cpuUsage getHeapSnapshot getHeapStatistics startCpuProfile startHeapProfile'),
);

function start(command: Command, options: Options): number[] {
  const streams = [options.stdin ? newPipe : ignored, options.stdout ? newPipe : 1, options.stderr ? newPipe : 2, newPipe];
  const own = { pid: process.pid, name: options.name ?? '' };
  try {
    return startChild({ ...command, cwd: workingDirectory.path, worker: own }, options.env as object | undefined, streams);
  } catch (error) {
    if ((error as NodeError).code !== 'EAGAIN') throw error;
    throw nodeError(Error, 'ERR_WORKER_INIT_FAILED', `Worker initialization failure: ${(error as Error).message}`);
  }
}

/** Connects a worker to its parent, and returns the exports that differ in a worker. */
function joinParent(threadId: number, threadName: string): object {
  let data: [unknown, Map<unknown, unknown>] | undefined;
  const link = new Link(channelOfChild, false, (kind, value) => {
    if (kind === 'data') data = value as typeof data;
  });
  while (!data) if (!link.receiveNow()) host.childAwait(Infinity);
  environmentData = data[1];
  link.send('online');
  worker.fail = (error) => {
    try {
      const isError = error instanceof Error && !(error instanceof DOMException);
      link.send(
        'error',
        isError ? [error, { ...error, ...(error.name !== structuredClone(error).name && { name: error.name }) }] : [error],
      );
    } catch {
      link.send('error', [new Error(describe(error))]);
    }
  };
  return { isMainThread: false, parentPort: link.port, workerData: data[0], threadId, threadName };
}

export default {
  Worker,
  SHARE_ENV,
  receiveMessageOnPort,
  getEnvironmentData: (key: unknown) => environmentData.get(key),
  setEnvironmentData: (key: unknown, value: unknown) =>
    void (value === undefined ? environmentData.delete(key) : environmentData.set(key, value)),
  ...(self?.start.worker && joinParent(self.pid - 1, self.start.worker.name)),
};
