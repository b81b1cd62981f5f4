// Paths as on Linux.

import { checkString, invalidType } from './errors';

/** Returns the names in a path, without those that cancel each other. */
function segments(path: string): string[] {
  const kept: string[] = [];
  for (const name of path.split('/')) {
    if (name === '' || name === '.') continue;
    if (name !== '..') kept.push(name);
    else if (kept.length > 0 && kept.at(-1) !== '..') kept.pop();
    else if (path[0] !== '/') kept.push(name);
  }
  return kept;
}

function isAbsolute(path: string): boolean {
  checkString('path', path);
  return path[0] === '/';
}

function normalize(path: string): string {
  const root = isAbsolute(path) ? '/' : '';
  const names = segments(path).join('/');
  return names === '' && root ? root : root + (names || '.') + (path.endsWith('/') ? '/' : '');
}

function join(...paths: string[]): string {
  for (const path of paths) checkString('path', path);
  return normalize(paths.filter((path) => path !== '').join('/'));
}

/** Only a process can change it. */
export const workingDirectory = { path: '/' };

export function resolve(...paths: string[]): string {
  const rest = [workingDirectory.path, ...paths].slice(paths.findLastIndex(isAbsolute) + 1);
  return `/${segments(`/${rest.join('/')}`).join('/')}`;
}

function relative(from: string, to: string): string {
  const [here, there] = [segments(resolve(from)), segments(resolve(to))];
  let shared = 0;
  while (shared < here.length && here[shared] === there[shared]) shared++;
  return [...here.slice(shared).fill('..'), ...there.slice(shared)].join('/');
}

function parse(path: string): { root: string; dir: string; base: string; ext: string; name: string } {
  const root = isAbsolute(path) ? '/' : '';
  let end = path.length;
  while (path[end - 1] === '/') end--;
  const slash = path.slice(0, end).lastIndexOf('/');
  const base = path.slice(slash + 1, end);
  const dot = base.lastIndexOf('.');
  const ext = dot > 0 && base !== '..' ? base.slice(dot) : '';
  return { root, dir: slash > 0 ? path.slice(0, slash) : root, base, ext, name: base.slice(0, base.length - ext.length) };
}

function format(parts: Partial<ReturnType<typeof parse>>): string {
  if (typeof parts !== 'object' || parts === null) throw invalidType('pathObject', 'object', parts);
  const { root, name, ext } = parts;
  const dir = parts.dir || root;
  const base = parts.base || (name || '') + (ext ? (ext[0] === '.' ? ext : `.${ext}`) : '');
  return dir ? dir + (dir === root ? '' : '/') + base : base;
}

function basename(path: string, suffix = ''): string {
  checkString('suffix', suffix);
  const { base } = parse(path);
  if (suffix === path) return '';
  return suffix !== '' && base !== suffix && base.endsWith(suffix) ? base.slice(0, -suffix.length) : base;
}

function dirname(path: string): string {
  const { dir, base } = parse(path);
  return dir === '/' && base !== '' && path[1] === '/' ? '//' : dir || '.';
}

const path = {
  sep: '/',
  delimiter: ':',
  basename,
  dirname,
  extname: (path: string): string => parse(path).ext,
  format,
  isAbsolute,
  join,
  normalize,
  parse,
  relative,
  resolve,
  toNamespacedPath: (path: string): string => path,
};

export default Object.assign(path, { posix: path });
