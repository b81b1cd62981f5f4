// Decides whether a command starts the app's own code, and starts that.

import { host } from '../core/host';
import fs from '../fs';
import { realpath } from '../fs/names';
import { ownAddress } from '../net/ports';
import { nodeError } from '../node/errors';
import { resolve, workingDirectory } from '../node/path';
import process from '../node/process';
import { signals } from '../node/system';
import { fileURLToPath } from '../node/url';
import type { Program } from '../project';
import type { Exit, Start } from './host';

/** The part of a Start that follows from the arguments of node. */
export type Command = Pick<Start, 'program' | 'execArgv' | 'args'>;

export const execPath = '/usr/bin/node';

export const isNode = (file: string): boolean => /^((\/usr(\/local)?)?\/bin\/)?node(js)?$/.test(file);

/** Returns the words of a command, unless it needs more of a shell than quotes. */
export function wordsOf(line: string): string[] | undefined {
  const word = /(?:[^\s"'\\$`|&;<>()*?[\]{}~#]|'[^']*'|"(?:[^"\\$`]|\\.)*")+/gs;
  if (!/^[ \t]*$/.test(line.trim().replace(word, ''))) return undefined;
  const unquote = (_: string, single?: string, double?: string): string => single ?? double!.replace(/\\(["\\$`])/g, '$1');
  return line.match(word)?.map((one) => one.replace(/'([^']*)'|"((?:[^"\\]|\\.)*)"/gs, unquote));
}

/** These flags have a value, which may be the next argument. */
const withValue =
  /^(-[epr]|-pe|-C|--(eval|print|require|import|conditions|input-type|title|env-file(-if-exists)?|disable-warning))$/;
/** These would run something else. All other flags tune Node.js, and have no effect. */
const lacking =
  /^(-[cih]|--(check|interactive|help|test|watch|run|loader|experimental-loader|permission|experimental-permission))$/;

/** Returns a program that ends as Node.js does after a bad option. */
function refusal(what: string): Command {
  const code = `console.error(${JSON.stringify(`node: wasmatrix lacks ${what}`)}); process.exit(9)`;
  return { program: { code, flags: [] }, execArgv: [], args: [] };
}

/** Takes the arguments of node. The script is relative to a directory. */
export function commandOf(all: string[], cwd: string): Command {
  const [args, program]: [string[], Program] = [[...all], { flags: [] }];
  while (/^-./.test(args[0] ?? '') && args[0] !== '--') {
    const [, flag, joined] = /^([^=]*)(?:=(.*))?$/s.exec(args.shift()!)!;
    const prints = /^(-pe?|--print)$/.test(flag);
    const value = joined ?? (withValue.test(flag) && !(prints && /^(-e|--eval)$/.test(args[0])) ? args.shift() : '');
    if (value === undefined) return refusal(`${flag} without a value`);
    if (lacking.test(flag) || (flag === '--input-type' && value === 'module')) return refusal(`${flag}; give it a file to run`);
    if (flag === '-v' || flag === '--version') return commandOf(['-p', 'process.version'], cwd);
    program.prints ||= prints;
    if (prints || flag === '-e' || flag === '--eval') program.code = value;
    else program.flags.push([flag, value]);
  }
  const execArgv = all.slice(0, all.length - args.length);
  if (args[0] === '--') args.shift();
  if (program.code === undefined && (args[0] ?? '-') === '-')
    return refusal('scripts from standard input; give it a file to run');
  if (program.code === undefined) program.script = resolve(cwd, args.shift()!);
  return { program, execArgv, args };
}

/** Returns the arguments for node that a child takes over from its parent. */
export function inheritedFlags(): string[] {
  const evaluates = (flag = ''): boolean => /^(-[ep]|-pe|--eval|--print)$/.test(flag);
  return (process.execArgv as string[]).filter((flag, n, all) => !evaluates(flag.split('=')[0]) && !evaluates(all[n - 1]));
}

/** Returns why a command can't run, or nothing. A bundle has no files of code, so it can only run itself again. */
export function obstacleOf({ program }: Command): string | undefined {
  const entry = process.argv[1] ?? '';
  if (host.settings().project || [entry, entry.replace(/\.\w+$/, '')].includes(program.script!)) return undefined;
  return `a bundle can start only its own main file, and not ${program.script ?? 'other code'}; deploy the app with project`;
}

export function pathOf(given: unknown): string {
  return typeof given === 'string' ? given : fileURLToPath(given as string);
}

/** Returns the absolute path of the option cwd, or nothing if that is no directory. */
export function directoryOf(cwd: unknown): string | undefined {
  if (!cwd) return workingDirectory.path;
  const path = pathOf(cwd);
  return fs.existsSync(path) && (fs.statSync(path) as { isDirectory(): boolean }).isDirectory() ? realpath(path) : undefined;
}

/** Returns the id of a new child, and the parent's ends of its streams. */
export function startChild(
  start: Omit<Start, 'env' | 'ppid' | 'address'>,
  given: object | undefined,
  streams: number[],
): number[] {
  const env: Record<string, string> = {};
  const from = (given ?? process.env) as Record<string, unknown>;
  for (const name in from) if (from[name] !== undefined) env[name] = `${from[name]}`;
  return host.childStart(
    JSON.stringify({ ...start, env, address: ownAddress(), ppid: start.worker ? process.ppid : process.pid }),
    streams,
  );
}

export function signalNumber(signal: unknown = 'SIGTERM'): number {
  const number = typeof signal === 'string' ? signals[signal.toUpperCase()] : signal;
  if (number === 0 || Object.values(signals).includes(number as number)) return number as number;
  throw nodeError(TypeError, 'ERR_UNKNOWN_SIGNAL', `Unknown signal: ${signal}`);
}

/** Returns the exit code and the signal of a child process, and logs why the node has ended it. */
export function outcomeOf(pid: number, { code, signal, failure }: Exit): [code: number | null, signal: string | null] {
  if (failure) host.print(2, `the child process ${pid} has failed: ${failure}`);
  return signal === 0 ? [code, null] : [null, Object.keys(signals).find((name) => signals[name] === signal)!];
}
