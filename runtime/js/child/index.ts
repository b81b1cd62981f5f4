// node:child_process of a process.

import type { Callback } from '../core/context';
import { startTimer, stopTimer } from '../core/timers';
import { Buffer } from '../node/buffer';
import { checkString, nodeError } from '../node/errors';
import { type Call, callOf, lineOf, stdioOf } from './call';
import { execPath, inheritedFlags, pathOf } from './command';
import { ChildProcess } from './process';
import { execSync, outputOf, runSync, usualMaxBuffer } from './sync';

function inShell(call: Call): Call {
  call.options.shell ||= true;
  return call;
}

export function fork(module: unknown, ...rest: unknown[]): ChildProcess {
  if (!(typeof module === 'object' && module && 'href' in module)) checkString('modulePath', module);
  const { args, options } = callOf('', rest);
  const stdio = stdioOf({ stdio: options.stdio ?? (options.silent ? 'pipe' : 'inherit') });
  if (!Array.isArray(options.stdio)) stdio.push('ipc');
  if (!stdio.includes('ipc'))
    throw nodeError(
      Error,
      'ERR_CHILD_PROCESS_IPC_REQUIRED',
      "Forked processes must have an IPC channel, missing value 'ipc' in options.stdio",
    );
  return ChildProcess.start({
    file: options.execPath ?? execPath,
    args: [...(options.execArgv ?? inheritedFlags()), pathOf(module), ...args],
    options: { ...options, stdio, shell: false },
  });
}

/** Starts a child, and gives its output to the callback. */
function execFile(call: Call): ChildProcess {
  const { encoding = 'utf8', maxBuffer = usualMaxBuffer, timeout, killSignal } = call.options;
  const child = ChildProcess.start({ ...call, options: { ...call.options, stdio: 'pipe', timeout: 0 } });
  const [streams, cmd] = [[child.stdout!, child.stderr!], lineOf(call)];
  let failure: Error | undefined;
  let finished = false;
  const stop = (): void => {
    for (const stream of streams) stream.destroy();
    child.kill(killSignal);
  };
  const timer = timeout ? startTimer(stop, timeout) : 0;
  const outputs = streams.map((stream, n) => {
    const chunks: Uint8Array[] = [];
    let room = maxBuffer;
    if (encoding && Buffer.isEncoding(encoding)) stream.setEncoding(encoding);
    stream.on('data', (chunk) => {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk, encoding!) : (chunk as Uint8Array);
      chunks.push(bytes.subarray(0, Math.max(room, 0)));
      room -= bytes.length;
      if (room >= 0) return;
      failure ??= nodeError(
        RangeError,
        'ERR_CHILD_PROCESS_STDIO_MAXBUFFER',
        `${n ? 'stderr' : 'stdout'} maxBuffer length exceeded`,
      );
      stop();
    });
    return chunks;
  });
  const finish = (code?: unknown, signal?: unknown): void => {
    if (finished) return;
    finished = true;
    stopTimer(timer);
    const [stdout, stderr] = outputs.map((chunks) => outputOf(chunks, Buffer.isEncoding(encoding) ? encoding : null));
    if (code !== 0)
      failure ??= Object.assign(new Error(`Command failed: ${cmd}\n${stderr}`), { code, killed: child.killed, signal });
    call.done?.(failure ? Object.assign(failure, { cmd }) : null, stdout, stderr);
  };
  return child.on('close', finish).on('error', (error) => {
    failure = error as Error;
    finish();
  });
}

/** Returns exec or execFile. */
function withOutput(prepare: (call: Call) => Call): Callback {
  const run = (file: string, ...rest: unknown[]): ChildProcess => execFile(prepare(callOf(file, rest)));
  const promised = (file: string, ...rest: unknown[]): Promise<unknown> => {
    const { promise, resolve, reject } = Promise.withResolvers();
    const child = run(file, ...rest, (error: Error | null, stdout: unknown, stderr: unknown) =>
      error ? reject(Object.assign(error, { stdout, stderr })) : resolve({ stdout, stderr }),
    );
    return Object.assign(promise, { child });
  };
  return Object.assign(run, { [Symbol.for('nodejs.util.promisify.custom')]: promised }) as Callback;
}

export default {
  ChildProcess,
  exec: withOutput(inShell),
  execFile: withOutput((call) => call),
  execFileSync: (file: string, ...rest: unknown[]) => execSync(callOf(file, rest)),
  execSync: (command: string, ...rest: unknown[]) => execSync(inShell(callOf(command, rest))),
  fork,
  spawn: (file: string, ...rest: unknown[]) => ChildProcess.start(callOf(file, rest)),
  spawnSync: (file: string, ...rest: unknown[]) => runSync(callOf(file, rest)),
};
