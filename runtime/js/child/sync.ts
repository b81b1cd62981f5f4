// spawnSync and its relatives. The parent blocks, and the child goes on.

import { host } from '../core/host';
import { dataOf } from '../fs/parts';
import { Buffer } from '../node/buffer';
import { nodeError } from '../node/errors';
import process from '../node/process';
import { type Call, launch, lineOf, spawnError } from './call';
import { outcomeOf, signalNumber } from './command';
import { type Exit, Stream } from './host';

type Output = string | Buffer | null;

export interface Result {
  error?: Error;
  status: number | null;
  signal: string | null;
  output: Output[] | null;
  pid: number;
  stdout: Output;
  stderr: Output;
}

export const usualMaxBuffer = 1 << 20;

export function outputOf(chunks: Uint8Array[], encoding?: string | null): string | Buffer {
  const bytes = Buffer.concat(chunks);
  return encoding && encoding !== 'buffer' ? bytes.toString(encoding) : bytes;
}

export function runSync(call: Call): Result {
  const { input, stdio, timeout, killSignal, encoding, maxBuffer = usualMaxBuffer } = call.options;
  if (Array.isArray(stdio) && stdio.includes('ipc'))
    throw nodeError(Error, 'ERR_IPC_SYNC_FORK', 'IPC cannot be used with synchronous forks');
  const given = input ? [dataOf('data', input, encoding === 'buffer' ? undefined : encoding)] : [];
  const started = launch('spawnSync', call);
  if (!Array.isArray(started))
    return { error: started, status: null, signal: null, output: null, pid: 0, stdout: null, stderr: null };
  const [pid, ...ends] = started;
  const [stdin, ...outputs] = ends.slice(0, 3).map((number) => (number ? new Stream(number) : undefined));
  const chunks: Uint8Array[][] = [[], []];
  let [size, deadline] = [0, timeout ? host.clock() + timeout : Infinity];
  let error: Error | undefined;
  let exit: Exit | undefined;
  const stop = (code: string): void => {
    if (!error) host.childSignal(pid, signalNumber(killSignal ?? undefined));
    error ??= spawnError('spawnSync', call, code);
    deadline = Infinity;
    for (const stream of outputs) stream?.close();
  };
  const collect = (stream: Stream | undefined, n: number): boolean => {
    const chunk = stream?.take();
    if (!chunk) return false;
    chunks[n].push(chunk);
    size += chunk.length;
    if (size > maxBuffer) stop('ENOBUFS');
    return true;
  };
  try {
    stdin?.put(given);
    stdin?.close();
    for (;;) {
      exit ??= host.childExit(pid);
      if (!exit && host.clock() >= deadline) stop('ETIMEDOUT');
      if (outputs.map(collect).includes(true)) continue;
      if (exit) break;
      host.childAwait(deadline - host.clock());
    }
  } finally {
    if (!exit) host.childSignal(pid, signalNumber('SIGKILL'));
    for (const stream of [stdin, ...outputs]) stream?.close();
  }
  const [status, signal] = outcomeOf(pid, exit);
  const [stdout, stderr] = outputs.map((stream, n) => (stream ? outputOf(chunks[n], encoding) : null));
  return { ...(error && { error }), status, signal, output: [null, stdout, stderr], pid, stdout, stderr };
}

/** Returns the output of a child that has succeeded. */
export function execSync(call: Call): Output {
  const result = runSync(call);
  const { error, status, stderr } = result;
  if (!call.options.stdio && stderr?.length) (process.stderr as unknown as { write(chunk: unknown): void }).write(stderr);
  if (!error && status === 0) return result.stdout;
  throw Object.assign(error ?? new Error(`Command failed: ${lineOf(call)}${stderr?.length ? `\n${stderr}` : ''}`), result);
}
