// The life of a process: its start, its events, errors that nothing catches, and its exit.

import { self, worker } from '../child/host';
import { changed } from '../child/relatives';
import { type Callback, carry } from '../core/context';
import { deferTicks, nextTick } from '../core/ticks';
import { describe, listeners, report, summarize } from '../core/errors';
import { host } from '../core/host';
import { hasTimers, startTimer } from '../core/timers';
import fs from '../fs';
import { realpath } from '../fs/names';
import { dataOf } from '../fs/parts';
import { usualPort } from '../net/ports';
import { Buffer } from '../node/buffer';
import { nodeError } from '../node/errors';
import { lacks } from '../node/lacking';
import { createRequire } from '../node/module';
import { workingDirectory } from '../node/path';
import base from '../node/process';
import { Readable, Writable } from '../node/stream';
import { memoryUsage, signals } from '../node/system';
import { type Project, start, usualDirectoryOf } from '../project';
import { holders, reasons, weakOperations } from './alive';
import { connected, ready } from './clients';
import { askedCommand } from './exec';

declare module '../core/host' {
  interface Host {
    processArguments(): string[];
    /** Fills a buffer with pairs of an event and its number, and returns their size. */
    processEvents(buffer: Uint8Array): number;
    /** Takes all listeners of this guest, each in the form of listeners.Parse. */
    processListen(listeners: string[]): void;
    processAttached(): boolean;
    processWrite(fd: number, bytes: Uint8Array): void;
    /** Fills a buffer from standard input, and returns how many bytes it got. */
    processRead(buffer: Uint8Array): number;
    processExit(code: number): never;
  }
}

let exiting = false;

function exit(code?: number | string): never {
  process.exitCode = code ?? process.exitCode;
  if (!exiting) {
    exiting = true;
    try {
      process.emit('exit', Number(process.exitCode ?? 0));
    } catch (error) {
      crash(error);
    }
  }
  return host.processExit(Number(process.exitCode) | 0);
}

function crash(error: unknown): never {
  if (worker.fail) {
    worker.fail(error);
    return exit(1);
  }
  const text = describe(error);
  host.print(2, `Uncaught ${text}`);
  if (text.includes('\n') && !self) host.print(2, `the process has failed: ${summarize(text)}`); // a deploy shows the last line
  return exit(1);
}

/** The parent of a child learns of the signal. The main process has only an exit code. */
function endBy(signal: number): never {
  if (self) {
    host.childHandle(signal, false);
    host.childSignal(self.pid, signal);
  }
  return host.processExit(128 + signal);
}

function signal(name: string): void {
  if (!process.emit(name, name, signals[name])) endBy(signals[name]);
}

/** Makes a real stream of an output, as loggers expect. Its own write needs no buffer, and works after an end. */
function streamOf<Output extends typeof base.stdout>(output: Output): Output {
  const { fd, isTTY, write } = output as unknown as { fd: number; isTTY: boolean; write: Callback };
  const stream = new Writable({ write: (chunk: unknown, _: unknown, done: Callback) => stream.write(chunk, done) });
  return Object.assign(stream, { fd, isTTY, write, _isStdio: true }) as unknown as Output;
}

const process = Object.assign(base, {
  stdout: streamOf(base.stdout),
  stderr: streamOf(base.stderr),
  argv: ['node', '', ...host.processArguments().slice(1)],
  execPath: '/usr/bin/node',
  exitCode: undefined as number | string | undefined,
  stdin: Object.assign(
    new Readable({
      read(this: Readable) {
        const buffer = Buffer.alloc(64 << 10);
        const size = host.processRead(buffer);
        this.push(size > 0 ? buffer.slice(0, size) : null);
      },
    }),
    { fd: 0 },
  ),
  exit,
  abort: (): never => endBy(signals.SIGABRT),
  memoryUsage,
  ...lacks('process', 'dlopen'),
  getuid: (): number => 0,
  getgid: (): number => 0,
  umask: (): number => 0o22,
  cwd: (): string => workingDirectory.path,

  chdir(path: string): void {
    fs.readdirSync(path); // throws unless it is a directory
    workingDirectory.path = realpath(path);
  },

  kill(pid: number, which: string | number = 'SIGTERM'): true {
    const name = Object.keys(signals).find((each) => each === which || signals[each] === which);
    if (pid === base.pid && !self) {
      if (name) startTimer(() => signal(name), 0);
      return true;
    }
    // The group of a child is the child with its own children, which end with it.
    const exists = Number.isSafeInteger(pid) && host.childSignal(pid < -1 ? -pid : pid, name ? signals[name] : 0);
    if (!exists) throw nodeError(Error, 'ESRCH', 'kill ESRCH');
    return true;
  },
});

process.env.PORT ??= `${usualPort}`;
process.env.PATH ??= '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** Changes to the directory of the variable PWD, and reports whether there is one. */
function followPWD(): boolean {
  const { PWD } = process.env;
  if (!host.settings().followsPWD || !PWD) return false;
  try {
    process.chdir(PWD);
    return true;
  } catch {
    // In another directory, relative paths would name other files and databases.
    host.print(2, `the process can't start, because PWD names no directory: ${PWD}; correct it, or list it in mkdir`);
    return host.processExit(1);
  }
}

const hasDirectory = self !== undefined || followPWD();
const asked = !self && host.processAttached() ? askedCommand(process.argv.slice(2)) : undefined;

// A log has lines, but the user of `wasmatrix exec` gets the bytes as they are.
if (host.processAttached()) {
  for (const [n, stream] of [process.stdout, process.stderr].entries()) {
    Object.assign(stream, {
      write(chunk: unknown, ...rest: unknown[]): boolean {
        const done = typeof rest.at(-1) === 'function' ? rest.pop() : undefined;
        host.processWrite(n + 1, dataOf('data', chunk, rest[0]));
        if (done) nextTick(done as Callback);
        return true;
      },
    });
  }
}

function uncaught(error: unknown, origin: string): false {
  try {
    process.emit('uncaughtExceptionMonitor', error, origin);
    return process.emit('uncaughtException', error, origin) ? false : crash(error);
  } catch (second) {
    return crash(second);
  }
}

listeners.error = (error) => uncaught(error, 'uncaughtException');
listeners.rejection = (reason, promise) => {
  if (process.listenerCount('unhandledRejection') === 0) return uncaught(reason, 'unhandledRejection');
  nextTick(() => process.emit('unhandledRejection', reason, promise));
  return false;
};

// Packages take it for the sign of a browser.
Reflect.deleteProperty(globalThis, 'self');

const require = createRequire('/');
const main = {
  id: '.',
  exports: {},
  parent: null,
  paths: [],
  require,
  get filename(): string {
    return process.argv[1];
  },
};
Object.defineProperty(globalThis, 'require', { value: Object.assign(require, { main }), writable: true, configurable: true });

let loading = false;
let exported: { default?: { fetch?: unknown } } | undefined;

/** Runs the function of a program in CommonJS or a project, or waits for the top level of a module. */
export function startProcess(program: Callback | Promise<void> | Project, exports: typeof exported): void {
  exported = exports;
  if (typeof program === 'function') {
    nextTick(() => program.call(main.exports, require, main, main.exports));
  } else if ('entry' in program) {
    if (!hasDirectory) workingDirectory.path = usualDirectoryOf(program);
    const command = asked?.(workingDirectory.path);
    if (command) {
      process.env.NODE_ENV ??= program.mode;
      const { script } = command.program;
      Object.assign(process, { argv: ['node', ...(script ? [script] : []), ...command.args], execArgv: command.execArgv });
    }
    nextTick(() => awaitTopLevel(start(program, (self?.start ?? command)?.program)));
  } else {
    deferTicks(); // Node.js evaluates a module in a microtask
    awaitTopLevel(program);
  }
}

function awaitTopLevel(program?: Promise<unknown>): void {
  if (!program) return;
  loading = true;
  program.catch(report).then(() => {
    loading = false;
  });
}

/** What the process does, by the numbers of live.Event. */
const reactions: Record<number, ((number: number) => void) | undefined> = {
  1: connected,
  2: ready,
  5: (number) => signal(Object.keys(signals).find((name) => signals[name] === number) ?? 'SIGTERM'),
  7: () => changed(signal),
};

// Each event is a task of its own, as in Node.js.
const event = new Uint32Array(2);
const eventBytes = new Uint8Array(event.buffer);

export function takeEvents(): void {
  try {
    if (host.processEvents(eventBytes) > 0) carry(reactions[event[0]])?.(event[1]);
  } catch (error) {
    report(error);
  }
}

/** beforeExit was emitted, and has started nothing. */
let warned = false;

/** The node calls this after its tasks, with the number of operations that are in progress. */
export function exitIfDone(operations: number): void {
  if (holders.size > 0 || operations > weakOperations || hasTimers() || [...reasons].some((holds) => holds())) {
    warned = false;
  } else if (!warned) {
    warned = true;
    startTimer(() => process.emit('beforeExit', process.exitCode ?? 0), 0);
  } else if (loading) {
    host.print(2, 'the top level waits for a promise that nothing can settle');
    exit(13);
  } else {
    if (exported?.default?.fetch)
      host.print(2, 'a process gets requests only through listen; for export default { fetch }, remove the setting process');
    exit();
  }
}
