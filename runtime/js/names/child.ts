// node:child_process of a process. No program can start, so each one is missing, as in a container
// without a shell. Apps look for optional tools in this way, and go on without them.

import { console } from '../console';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { Buffer } from '../node/buffer';
import { checkString } from '../node/errors';
import { EventEmitter } from '../node/events';
import { PassThrough } from '../node/stream';

interface Options {
  encoding?: string | null;
  shell?: boolean | string;
}

/** A call, with the arguments that may be left out. */
interface Start {
  file: string;
  args: string[];
  options: Options;
  done?: Callback;
}

const errno = -2;

/** The programs that the log has named. Their arguments may have secrets. */
const named = new Set<string>();
const mostNamed = 16;

function startOf(file: string, rest: unknown[], shell = false): Start {
  checkString('file', file);
  const args = (rest.find(Array.isArray) ?? []) as string[];
  const options = (rest.find((one) => one && typeof one === 'object' && !Array.isArray(one)) ?? {}) as Options;
  const done = rest.find((one) => typeof one === 'function') as Callback | undefined;
  const name = file.trim().split(/[\s=]/)[0].slice(0, 100);
  if (!named.has(name) && named.size < mostNamed) {
    named.add(name);
    console.warn(`wasmatrix can't start other programs, so the app is told that ${name} is missing`);
  }
  if (!shell && !options.shell) return { file, args, options, done };
  return { file: '/bin/sh', args: ['-c', [file, ...args].join(' ')], options, done };
}

function missing(call: string, { file, args }: Start): Error {
  const syscall = `${call} ${file}`;
  return Object.assign(new Error(`${syscall} ENOENT`), { errno, code: 'ENOENT', syscall, path: file, spawnargs: args });
}

class ChildProcess extends EventEmitter {
  pid: undefined;
  connected = false;
  killed = false;
  exitCode: number | null = null;
  signalCode = null;
  stdin = new PassThrough().resume();
  stdout = new PassThrough().end();
  stderr = new PassThrough().end();
  stdio = [this.stdin, this.stdout, this.stderr];

  kill(): boolean {
    return false;
  }

  send(): boolean {
    return false;
  }

  ref(): void {}
  unref(): void {}
}

function launch(start: Start): ChildProcess {
  const child = Object.assign(new ChildProcess(), { spawnfile: start.file, spawnargs: [start.file, ...start.args] });
  nextTick(() => {
    child.exitCode = errno;
    child.emit('error', missing('spawn', start));
    nextTick(() => child.emit('close', errno, null));
  });
  return child;
}

/** Returns exec or execFile, which give the error to a callback. */
function withOutput(shell: boolean): Callback {
  const run = (file: string, ...rest: unknown[]): ChildProcess => {
    const start = startOf(file, rest, shell);
    const { encoding } = start.options;
    const nothing = encoding === 'buffer' || encoding === null ? Buffer.alloc(0) : '';
    const cmd = shell ? file : [file, ...start.args].join(' ');
    return launch(start).on('error', (error) => start.done?.(Object.assign(error as Error, { cmd }), nothing, nothing));
  };
  const promised = (file: string, ...rest: unknown[]): Promise<unknown> => {
    const { promise, reject } = Promise.withResolvers();
    const child = run(file, ...rest, (error: Error, stdout: unknown, stderr: unknown) =>
      reject(Object.assign(error, { stdout, stderr })),
    );
    return Object.assign(promise, { child });
  };
  return Object.assign(run, { [Symbol.for('nodejs.util.promisify.custom')]: promised }) as Callback;
}

function resultOf(start: Start): { error: Error } {
  const outcome = { status: null, signal: null, output: null, pid: 0, stdout: null, stderr: null };
  return { error: missing('spawnSync', start), ...outcome };
}

function fail(start: Start): never {
  const result = resultOf(start);
  throw Object.assign(result.error, result);
}

export default {
  ChildProcess,
  exec: withOutput(true),
  execFile: withOutput(false),
  execFileSync: (file: string, ...rest: unknown[]) => fail(startOf(file, rest)),
  execSync: (command: string, ...rest: unknown[]) => fail(startOf(command, rest, true)),
  fork: (module: unknown) => launch(startOf('node', [[`${module}`]])),
  spawn: (file: string, ...rest: unknown[]) => launch(startOf(file, rest)),
  spawnSync: (file: string, ...rest: unknown[]) => resultOf(startOf(file, rest)),
};
