// The functions of package jsfs, and the arguments and errors of all calls.

import { host } from '../core/host';
import { decode, isEncoding } from '../node/encodings';
import { abortError, checkInteger, invalidType, invalidValue, type NodeError } from '../node/errors';
import { resolve, workingDirectory } from '../node/path';
import { soon } from '../node/tasks';
import { fileURLToPath } from '../node/url';
import type { AbortSignal } from '../events';
import { URL } from '../url';
import { errorNumbers } from './constants';

export { host };

/** The kind is that of package files, and times are in microseconds. */
export type Info = [
  kind: number,
  size: number,
  inode: number,
  links: number,
  accessed: number,
  modified: number,
  changed: number,
  created: number,
];

declare module '../core/host' {
  interface Host {
    fsOpen(path: string, flags: number): number;
    fsClose(fd: number): void;
    fsRead(fd: number, buffer: Uint8Array, position: number): number;
    /** Returns a promise if the node must fetch a part of a volume's file first. */
    fsLoad(fd: number, position: number, size: number): Promise<void> | undefined;
    fsWrite(fd: number, bytes: Uint8Array, position: number): number;
    fsResize(fd: number, size: number): void;
    fsSync(fd: number): void;
    fsInfo(fd: number): Info;
    fsTouch(fd: number, accessed: number, modified: number): void;
    fsList(fd: number): [name: string, kind: number][];
    fsLookup(path: string, follow: boolean): Info;
    fsSpace(path: string): [bytes: number, freeBytes: number, names: number, freeNames: number];
    fsReadLink(path: string): string;
    fsRealPath(path: string): string;
    fsChange(path: string, call: string, other: string): void;
  }
}

export type Path = string | Uint8Array | URL;

/** Replacing wrong bytes would give different files the same name. */
function decodePath(bytes: Uint8Array): string {
  if (host.nodeIsUTF8(bytes)) return decode(bytes);
  throw failure(
    { code: 'EINVAL', message: "wasmatrix lacks file names that aren't UTF-8" },
    'open',
    decode(bytes).replaceAll('\0', ''),
  );
}

export function textOf(path: unknown): string {
  const text = path instanceof URL ? fileURLToPath(path) : path instanceof Uint8Array ? decodePath(path) : path;
  if (typeof text !== 'string') throw invalidType('path', 'of type string or an instance of Buffer or URL', path);
  if (text.includes('\0')) throw invalidValue('path', text);
  return text;
}

/** Only the file system knows where such a path leads, because the name before ".." may be a symbolic link. */
export const goesUp = (path: string): boolean => /(^|\/)\.\.(\/|$)/.test(path);

const fromRoot = (path: string): string => (path[0] === '/' ? path : `${workingDirectory.path}/${path}`);

/** Returns an absolute path without "." and "..". As in SQLite, ".." follows a link, and cancels a name that doesn't exist. */
export function settled(path: string): string {
  if (!goesUp(path)) return resolve(path);
  return fromRoot(path)
    .split('/')
    .reduce((dir, name) => {
      try {
        return name === '..' ? host.fsRealPath(`${dir}/..`) : resolve(dir, name);
      } catch {
        return resolve(dir, name);
      }
    }, '/');
}

/** Returns a path for the host. An empty one names no file, and not the working directory. */
export function absolute(path: unknown): string {
  const text = textOf(path);
  // A bundle has no directories for its code, so `${__dirname}/../views` begins with a missing one.
  if (goesUp(text) && !host.settings().project) return settled(text) + (text.endsWith('/') ? '/' : '');
  return text && fromRoot(text);
}

/** Returns the error of a system call. */
export function failure({ code = 'EIO', message }: Partial<NodeError>, syscall: string, ...given: unknown[]): Error {
  const [path, dest] = given.map(textOf);
  const text = `${code}: ${message}, ${syscall} ${given.map((one) => `'${textOf(one)}'`).join(' -> ')}`.trim();
  const own = code === 'ENOENT' && /^\/node_modules\/(@[^/]+\/)?[^/]+/.exec(path ?? '')?.[0];
  return Object.assign(
    new Error(own ? `${text}; the bundle has only code, so add "${own.slice(1)}:${own}" to the setting files` : text),
    { errno: -errorNumbers[code], code, syscall },
    path !== undefined && { path },
    dest && { dest },
  );
}

/** Calls the host with absolute paths. */
export function atPaths<T>(syscall: string, paths: unknown[], call: (...paths: string[]) => T): T {
  const all = paths.map(absolute);
  try {
    return call(...all);
  } catch (error) {
    throw failure(error as NodeError, syscall, ...paths);
  }
}

export function ofFile<T>(syscall: string, fd: unknown, call: (fd: number) => T): T {
  checkInteger('fd', fd, 0, Number.MAX_SAFE_INTEGER);
  return atPaths(syscall, [], () => call(fd));
}

export interface Options
  extends Partial<Record<'bigint' | 'flush' | 'force' | 'recursive' | 'throwIfNoEntry' | 'withFileTypes', boolean>> {
  encoding?: string | null;
  flag?: string | number;
  signal?: AbortSignal;
}

/** Returns options, for which an encoding may stand. */
export function optionsOf<T extends Options>(given: T | string | null | undefined): Partial<T> {
  const options = (typeof given === 'string' ? { encoding: given } : (given ?? {})) as T;
  if (typeof options !== 'object') throw invalidType('options', 'one of type string or object', given);
  const { encoding, signal } = options;
  if (encoding && encoding !== 'buffer' && !isEncoding(encoding)) throw invalidValue('encoding', encoding);
  if (signal?.aborted) throw abortError(signal);
  return options;
}

/** Does some work at once, or in the next task if it has a signal. The caller can then still abort it. */
export function abortably<T>(options: Options | string | undefined, work: () => T): T | Promise<Awaited<T>> {
  if (!optionsOf(options).signal) return work();
  return new Promise<void>(soon).then(() => {
    optionsOf(options); // throws if the signal is aborted
    return work() as Awaited<T>;
  });
}
