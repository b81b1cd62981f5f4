// The arguments of spawn and its relatives. Each program but node is missing, as in a container
// without a shell. Apps look for optional tools in this way, and go on without them.

import { console } from '../console';
import type { Callback } from '../core/context';
import type { AbortSignal } from '../events';
import fs from '../fs';
import { checkString, invalidValue, type NodeError, nodeError } from '../node/errors';
import { commandOf, directoryOf, isNode, obstacleOf, signalNumber, startChild, wordsOf } from './command';
import { channelOfChild, ignored, newPipe, Stream } from './host';

export interface Options {
  cwd?: unknown;
  env?: object;
  stdio?: string | unknown[];
  shell?: boolean | string;
  serialization?: string;
  signal?: AbortSignal;
  timeout?: number;
  killSignal?: string | number;
  encoding?: string | null;
  maxBuffer?: number;
  input?: unknown;
  silent?: boolean;
  execPath?: string;
  execArgv?: string[];
  uid?: number;
  gid?: number;
}

/** A call, with the arguments that may be left out. */
export interface Call {
  file: string;
  args: string[];
  options: Options;
  done?: Callback;
}

export function callOf(file: string, rest: unknown[]): Call {
  checkString('file', file);
  const args = ((rest.find(Array.isArray) ?? []) as unknown[]).map(String);
  const options = (rest.find((one) => one && typeof one === 'object' && !Array.isArray(one)) ?? {}) as Options;
  return { file, args, options: { ...options }, done: rest.find((one) => typeof one === 'function') as Callback | undefined };
}

export const lineOf = ({ file, args }: Call): string => [file, ...args].join(' ');

/** Returns the program and its arguments, as Node.js would start them. */
export function spawnArgsOf(call: Call): string[] {
  return call.options.shell ? ['/bin/sh', '-c', lineOf(call)] : [call.file, ...call.args];
}

const errnos: Record<string, number> = { EPERM: -1, ENOENT: -2, EAGAIN: -11, EMFILE: -24, ENOBUFS: -105, ETIMEDOUT: -110 };

export function spawnError(what: string, call: Call, code: string, detail?: string): Error & { errno: number } {
  const [path, ...spawnargs] = spawnArgsOf(call);
  const syscall = `${what} ${path}`;
  const error = new Error(`${syscall} ${code}${detail ? `: ${detail}` : ''}`);
  return Object.assign(error, { errno: errnos[code], code, syscall, path, spawnargs });
}

/** What the log has said already. It never shows the arguments of a program, which may have secrets. */
const warnings = new Set<string>();
const mostWarnings = 16;

function warn(text: string): void {
  if (warnings.has(text) || warnings.size === mostWarnings) return;
  warnings.add(text);
  console.warn(text);
}

/** Returns the option stdio as a list with at least three entries. */
export function stdioOf({ stdio = 'pipe' }: Options): unknown[] {
  if (Array.isArray(stdio))
    return Array.from({ length: Math.max(stdio.length, 3) }, (_, n) => stdio[n] ?? (n < 3 ? 'pipe' : 'ignore'));
  if (!['pipe', 'overlapped', 'inherit', 'ignore'].includes(stdio)) throw invalidValue('stdio', stdio);
  return [stdio, stdio, stdio];
}

function lacks(what: string): Error {
  return nodeError(TypeError, 'ERR_OPTION_NOT_IMPLEMENTED', `wasmatrix lacks ${what} in the option stdio; use 'pipe' or 'ipc'`);
}

/** Returns the stream of an entry of stdio that leads to another guest, such as the stdout of an earlier child. */
export function pipeOf(entry: unknown): Stream | undefined {
  const handle: unknown = Object(entry)._handle;
  return handle instanceof Stream ? handle : undefined;
}

/** Returns what a child gets for an entry of stdio. As in Linux, the parent can then close its own descriptor. */
function streamFor(entry: unknown, n: number): number {
  const fd = typeof entry === 'number' ? entry : Object(entry).fd;
  if (entry === 'ignore') return ignored;
  if (entry === 'inherit') return n;
  if (entry === 'pipe' || entry === 'overlapped') return newPipe;
  if (Number.isInteger(fd) && fd >= 0) return fd < channelOfChild ? fd : -fd;
  const pipe = pipeOf(entry);
  if (pipe) return pipe.number;
  throw Object(entry)._handle ? lacks('sockets of the network') : invalidValue('stdio', entry);
}

function streamsFor(stdio: unknown[]): number[] {
  const more = stdio.slice(channelOfChild).filter((entry) => entry !== 'ignore');
  if (stdio.filter((entry) => entry === 'ipc').length > 1)
    throw nodeError(Error, 'ERR_IPC_ONE_PIPE', 'Child process can have only one IPC pipe');
  if (more.some((entry) => entry !== 'ipc')) throw lacks('more than three streams');
  const standard = stdio.slice(0, channelOfChild).map((entry, n) => (entry === 'ipc' ? ignored : streamFor(entry, n)));
  return [...standard, stdio.includes('ipc') ? newPipe : ignored];
}

/** The package open ships xdg-open, so its users expect no error. In a container, that script finds no browser. */
const withoutDesktop = (words: string[]): string[] =>
  words[0]?.endsWith('/xdg-open') && fs.existsSync(words[0]) ? ['node', '-e', 'process.exit(3)'] : words;

/** Returns the result of childStart, or the error for a program that can't start. */
export function launch(what: string, call: Call): number[] | (Error & { errno: number }) {
  const { options } = call;
  const [file = '', ...args] = withoutDesktop(options.shell ? (wordsOf(lineOf(call)) ?? []) : [call.file, ...call.args]);
  if (!isNode(file)) {
    const name = call.file.trim().split(/[\s=]/)[0].slice(0, 100);
    warn(`wasmatrix can't start other programs, so the app is told that ${isNode(name) ? 'the shell' : name} is missing`);
    return spawnError(what, call, 'ENOENT');
  }
  const cwd = directoryOf(options.cwd);
  if (!cwd) return spawnError(what, call, 'ENOENT');
  const command = commandOf(args, cwd);
  const obstacle = obstacleOf(command);
  if (obstacle) {
    warn(obstacle);
    return spawnError(what, call, 'ENOENT', obstacle);
  }
  if (![undefined, 'json', 'advanced'].includes(options.serialization))
    throw invalidValue('options.serialization', options.serialization);
  if (options.uid || options.gid)
    throw spawnError(what, call, 'EPERM', 'a child has all rights of its parent in wasmatrix; remove uid and gid');
  signalNumber(options.killSignal ?? undefined);
  const streams = streamsFor(stdioOf(options));
  try {
    return startChild({ ...command, cwd, advanced: options.serialization === 'advanced' }, options.env ?? undefined, streams);
  } catch (error) {
    const { code = '', message } = error as NodeError;
    if (code !== 'EAGAIN' && code !== 'EMFILE') throw error;
    warn(message);
    return spawnError(what, call, code, message);
  }
}
