// Finds the file that a require or an import names.

import { host } from '../core/host';
import fs from '../fs';
import { nodeError } from '../node/errors';

declare module '../core/host' {
  interface Host {
    /** Returns the real path of the first regular file that has a path with one of the endings. */
    projectFind(path: string, endings: string[]): string | undefined;
    /** Reports whether a file is in the volume. If it replaces a shipped one, that file's translation is outdated. */
    projectIsStored(path: string): boolean;
  }
}

/** A value in the exports or imports of a package. */
type Target = string | null | Target[] | { [key: string]: Target };

export interface Manifest {
  dir: string;
  name?: string;
  version?: string;
  main?: unknown;
  exports?: Target;
  imports?: Record<string, Target>;
}

/** Says from where and how a name is resolved. */
export interface Search {
  dir: string;
  /** The directories with packages. */
  paths: string[];
  condition: 'import' | 'require';
  extensions: string[];
  /** The importer is TypeScript. As in tsx, its imports prefer TypeScript. */
  isTyped: boolean;
}

export const fileAt = (path: string): string | undefined => host.projectFind(path, ['']);
export const directoryOf = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';
const join = (dir: string, name: string): string => (dir === '/' ? `/${name}` : `${dir}/${name}`);

export function readText(file: string): string {
  const text = fs.readFileSync(file, 'utf8') as string;
  return text[0] === '\ufeff' ? text.slice(1) : text;
}

export function readJSON(file: string): unknown {
  try {
    return JSON.parse(readText(file));
  } catch (error) {
    throw Object.assign(error as Error, { message: `${file}: ${(error as Error).message}` });
  }
}

const manifests = new Map<string, Manifest>();

export function manifestIn(dir: string): Manifest | undefined {
  const file = join(dir, 'package.json');
  if (!manifests.has(dir) && fileAt(file)) {
    const { name, version, main, exports, imports } = readJSON(file) as Manifest;
    manifests.set(dir, { dir, name, version, main, exports, imports });
  }
  return manifests.get(dir);
}

/** Returns the nearest package.json at or above a directory. */
export function packageAround(dir: string): Manifest | undefined {
  if (dir.endsWith('/node_modules')) return undefined;
  return manifestIn(dir) ?? (dir === '/' ? undefined : packageAround(directoryOf(dir)));
}

/** Returns the directories in which the files of a directory find packages. */
export function packagePaths(dir: string): string[] {
  const own = dir.endsWith('/node_modules') ? [] : [join(dir, 'node_modules')];
  return dir === '/' ? own : own.concat(packagePaths(directoryOf(dir)));
}

/** Returns the real path of a module's file, or the name of a built-in module for an import with #. */
export function findModule(name: string, search: Search, isBuiltin: (name: string) => boolean): string | undefined {
  if (name[0] === '/') return findPath(name, search);
  if (/^\.\.?(\/|$)/.test(name)) return findPath(join(search.dir, name), search);
  const own = packageAround(search.dir);
  if (name[0] === '#' && own?.imports) {
    const target = match(own.imports, name, search);
    if (!target) {
      throw nodeError(TypeError, 'ERR_PACKAGE_IMPORT_NOT_DEFINED', `"imports" in ${own.dir}/package.json lacks '${name}'`);
    }
    return isBuiltin(target) ? target : findModule(target, { ...search, dir: own.dir }, isBuiltin);
  }
  const packageName = name.split('/', name[0] === '@' ? 2 : 1).join('/');
  const subpath = `.${name.slice(packageName.length)}`;
  if (own?.name === packageName && own.exports) return findExport(own, subpath, search);
  for (const dir of search.paths) {
    const manifest = manifestIn(join(dir, packageName));
    if (manifest?.exports) return findExport(manifest, subpath, search);
    const found = findPath(join(dir, name), { ...search, isTyped: false }); // packages may contain their source
    if (found) return found;
  }
  return undefined;
}

const typedExtensions = ['.ts', '.tsx', '.jsx'];

function findPath(path: string, search: Search): string | undefined {
  const { extensions, isTyped } = search;
  const typed = () => findWith(path, [...typedExtensions, ...extensions], sourceOf);
  return isTyped ? typed() : (findWith(path, extensions, () => undefined) ?? typed());
}

/** Tries a path as a file, and then as a directory. instead returns a file that wins over a given one. */
function findWith(path: string, extensions: string[], instead: typeof sourceOf): string | undefined {
  const file = !/\/\.{0,2}$/.test(path) && (instead(path) ?? host.projectFind(path, ['', ...extensions]));
  if (file) return file;
  const indexes = extensions.map((extension) => `/index${extension}`);
  const main = manifestIn(path)?.main;
  const named = main && typeof main === 'string' ? join(path, main) : undefined;
  return (
    (named && (host.projectFind(named, ['', ...extensions, ...indexes]) ?? instead(named))) ?? host.projectFind(path, indexes)
  );
}

/** Returns the TypeScript from which a file of JavaScript would be built. */
function sourceOf(path: string): string | undefined {
  const [, stem, kind] = /^(.*)\.([cm]?)jsx?$/.exec(path) ?? [];
  return stem ? host.projectFind(stem, kind ? [`.${kind}ts`] : ['.ts', '.tsx']) : undefined;
}

function findExport({ dir, exports }: Manifest, subpath: string, search: Search): string | undefined {
  const hasSubpaths = typeof exports === 'object' && Object.keys(exports!)[0]?.startsWith('.');
  const target = match(hasSubpaths ? (exports as Record<string, Target>) : { '.': exports! }, subpath, search);
  if (target) return fileAt(join(dir, target)) ?? sourceOf(join(dir, target));
  throw nodeError(Error, 'ERR_PACKAGE_PATH_NOT_EXPORTED', `"exports" in ${dir}/package.json lacks '${subpath}'`);
}

/** Returns the target of a key. Of several patterns, the one with the most text before its star wins. */
function match(targets: Record<string, Target>, key: string, search: Search): string | null | undefined {
  if (Object.hasOwn(targets, key)) return choose(targets[key], search);
  const patterns = Object.keys(targets).filter((pattern) => pattern.includes('*') && pattern.length <= key.length);
  for (const pattern of patterns.sort((a, b) => b.indexOf('*') - a.indexOf('*') || b.length - a.length)) {
    const [before, after] = pattern.split('*');
    if (key.startsWith(before) && key.endsWith(after)) {
      return choose(targets[pattern], search)?.replaceAll('*', () => key.slice(before.length, key.length - after.length));
    }
  }
  return undefined;
}

/** Follows the conditions of a target. It returns null if the package hides the path. */
function choose(target: Target, search: Search): string | null | undefined {
  if (target === null || typeof target === 'string') return target;
  for (const [condition, inner] of Object.entries(target)) {
    if (!Array.isArray(target) && ![search.condition, 'node', 'module-sync', 'default'].includes(condition)) continue;
    const chosen = choose(inner, search);
    if (chosen !== undefined) return chosen;
  }
  return undefined;
}
