// The synchronous calls for names and directories. Each export is a function of node:fs.

import { Buffer } from '../node/buffer';
import { checkInteger, type NodeError, nodeError } from '../node/errors';
import paths from '../node/path';
import { constants } from './constants';
import { copyFile, utimes } from './content';
import { Dir } from './dir';
import { absolute, atPaths, failure, goesUp, host, type Options, optionsOf, type Path, settled, textOf } from './host';
import { Dirent, type Stats, statsOf } from './stats';

const optional = { throwIfNoEntry: false };

function look(syscall: string, path: Path, options?: Options): Stats | undefined {
  try {
    return statsOf(
      atPaths(syscall, [path], (at) => host.fsLookup(at, syscall !== 'lstat')),
      options?.bigint,
    );
  } catch (error) {
    if (options?.throwIfNoEntry === false && /^ENO(ENT|TDIR)$/.test((error as NodeError).code!)) return undefined;
    throw error;
  }
}

function change(syscall: string, ...given: Path[]): void {
  atPaths(syscall, given, (at, other = '') => host.fsChange(at, syscall, other));
}

function encoded(name: string, options?: Options | string): string {
  const { encoding } = optionsOf(options);
  return (encoding === 'buffer' ? Buffer.from(name) : encoding ? Buffer.from(name).toString(encoding) : name) as string;
}

export const stat = (path: Path, options?: Options): Stats | undefined => look('stat', path, options);
export const lstat = (path: Path, options?: Options): Stats | undefined => look('lstat', path, options);
export const access = (path: Path): void => void look('access', path);
export const chmod = (path: Path): void => void look('chmod', path);
export const chown = (path: Path): void => void look('chown', path);
export const lchown = (path: Path): void => void lstat(path);
export const unlink = (path: Path): void => change('unlink', path);
export const rename = (from: Path, to: Path): void => change('rename', from, to);
export const link = (from: Path, to: Path): void => change('link', from, to);
export const rmdir = (path: Path, options?: Options): void => (options?.recursive ? rm(path, options) : change('rmdir', path));
export const readlink = (path: Path, options?: Options): string => encoded(atPaths('readlink', [path], host.fsReadLink), options);

export function statfs(path: Path, options?: Options): object {
  const [bytes, free, files, ffree] = atPaths('statfs', [path], host.fsSpace);
  const bsize = 4096;
  const [blocks, bfree] = [Math.floor(bytes / bsize), Math.floor(free / bsize)];
  const all = Object.entries({ type: 0, bsize, blocks, bfree, bavail: bfree, files, ffree });
  return Object.fromEntries(all.map(([name, value]) => [name, options?.bigint ? BigInt(value) : value]));
}

export function symlink(target: Path, path: Path): void {
  atPaths('symlink', [target, path], (_, at) => host.fsChange(at, 'symlink', textOf(target)));
}

/** This is realpath.native, and the function of node:fs/promises. */
export const realpath = (path: Path, options?: Options): string => encoded(atPaths('realpath', [path], host.fsRealPath), options);

/** With the option recursive, it returns the first directory that it has created. */
export function mkdir(path: Path, options?: Options): string | undefined {
  if (!options?.recursive) return void change('mkdir', path);
  if (stat(path, optional)?.isDirectory()) return undefined;
  const parent = paths.dirname(absolute(path));
  const first = stat(parent, optional) ? undefined : mkdir(parent, options);
  try {
    change('mkdir', path);
  } catch (error) {
    // The path exists if it has "." or ".." after a new directory.
    if ((error as NodeError).code !== 'EEXIST' || !look('mkdir', path)!.isDirectory()) throw error;
  }
  return first ?? settled(textOf(path));
}

export function mkdtemp(prefix: Path, options?: Options): string {
  const path =
    textOf(prefix) +
    Math.floor(Math.random() * 36 ** 6)
      .toString(36)
      .padStart(6, '0');
  const result = encoded(path, options);
  mkdir(path);
  return result;
}

/** Returns the path of a name in a directory. */
const inside = (dir: string, name: string): string => (goesUp(dir) ? `${dir}/${name}` : paths.join(dir, name));

function entriesOf(path: string, recursive = false): Dirent[] {
  const list = atPaths('scandir', [path], (at) => {
    const fd = host.fsOpen(at, constants.O_DIRECTORY);
    try {
      return host.fsList(fd);
    } finally {
      host.fsClose(fd);
    }
  });
  const entries = list.sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, kind]) => new Dirent(name, kind, path));
  return entries.concat(
    entries.flatMap((one) => (recursive && one.isDirectory() ? entriesOf(inside(path, one.name), true) : [])),
  );
}

export function readdir(given: Path, options?: Options | string): Dirent[] | string[] {
  const [path, { withFileTypes, recursive }] = [textOf(given), optionsOf(options)];
  const entries = entriesOf(path, recursive);
  if (withFileTypes) return entries;
  return entries.map(({ name, parentPath }) =>
    encoded(parentPath === path ? name : `${paths.relative(path, parentPath)}/${name}`, options),
  );
}

export function opendir(path: Path, options?: Options & { bufferSize?: number }): Dir {
  if (options?.bufferSize !== undefined) checkInteger('options.bufferSize', options.bufferSize, 1, 2 ** 32 - 1);
  return new Dir(textOf(path), entriesOf(textOf(path), options?.recursive));
}

function needsRecursive(path: Path): Error {
  const message = `Path is a directory, which needs the option recursive: ${textOf(path)}`;
  return Object.assign(nodeError(Error, 'ERR_FS_EISDIR', message), { path: textOf(path) });
}

export function rm(path: Path, options?: Options): void {
  const found = lstat(path, options?.force ? optional : undefined);
  if (found?.isDirectory()) {
    if (!options?.recursive) throw needsRecursive(path);
    try {
      change('rmdir', path); // it refuses paths such as "link/" and "dir/." before they lose their files
    } catch (error) {
      if ((error as NodeError).code !== 'ENOTEMPTY') throw error;
      for (const { name } of entriesOf(textOf(path))) rm(inside(textOf(path), name), options);
      change('rmdir', path);
    }
  } else if (found) unlink(path);
}

interface CopyOptions extends Options {
  dereference?: boolean;
  errorOnExist?: boolean;
  preserveTimestamps?: boolean;
  verbatimSymlinks?: boolean;
  filter?(from: string, to: string): unknown;
}

export function cp(source: Path, target: Path, options: CopyOptions = {}): void {
  const [from, to] = [textOf(source), textOf(target)];
  const wanted = !options.filter || options.filter(from, to);
  if (wanted instanceof Promise)
    throw nodeError(TypeError, 'ERR_INVALID_RETURN_VALUE', "wasmatrix's cp needs a filter that returns no promise");
  if (!wanted) return;
  if (`${settled(to)}/`.startsWith(paths.join(settled(from), '/')))
    throw nodeError(Error, 'ERR_FS_CP_EINVAL', `cannot copy ${from} into itself`);
  const found = (options.dereference ? stat : lstat)(from)!;
  if (found.isDirectory() && !options.recursive) throw needsRecursive(from);
  mkdir(found.isDirectory() ? to : paths.dirname(to), { recursive: true });
  if (found.isDirectory()) {
    for (const { name } of entriesOf(from)) cp(inside(from, name), inside(to, name), options);
  } else if (options.force === false && lstat(to, optional)) {
    if (options.errorOnExist) throw failure({ code: 'EEXIST', message: 'file already exists' }, 'cp', to);
  } else if (found.isSymbolicLink()) {
    rm(to, { force: true });
    symlink(options.verbatimSymlinks ? readlink(from) : paths.resolve(settled(from), '..', readlink(from)), to);
  } else {
    if (lstat(to, optional)?.isSymbolicLink() && stat(to, optional)?.ino !== found.ino) unlink(to); // its target must stay as it is
    copyFile(from, to);
    if (options.preserveTimestamps) utimes(to, found.atime, found.mtime);
  }
}
