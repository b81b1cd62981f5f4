// The modules that come from the node, and not from files.

import type { Callback } from '../core/context';
import { loadModule, offeredModules } from '../core/modules';
import { directoryOf, packageAround } from './resolve';
import { type Loader, threadStreamWith } from './transports';

const offered = new Set(offeredModules());
const ofNode = [...offered].filter((name) => name.startsWith('node:')).map((name) => name.slice('node:'.length));

/** The modules that need no prefix. */
export const bare = new Set(ofNode.filter((name) => name !== 'sqlite'));

export const isBuiltin = (name: string): boolean => offered.has(name) || bare.has(name);
export const loadBuiltin = (name: string): unknown => loadModule(bare.has(name) ? `node:${name}` : name);

/** Makes the node's own version of a package. See also ownVersions in cli/jsbuild/packages.go. */
type Replace = (name: string, major: number, loader: Loader) => unknown;

const versioned =
  (module: string): Replace =>
  (name, major) =>
    (loadModule(module) as Callback)(name, major);

const ownVersions = new Map<string, Replace>([
  ['@node-rs/argon2', versioned('wasmatrix:argon2')],
  ['argon2', versioned('wasmatrix:argon2')],
  ['bcrypt', versioned('wasmatrix:bcrypt')],
  ['bcryptjs', versioned('wasmatrix:bcrypt')],
  ['better-sqlite3', () => loadModule('wasmatrix:better-sqlite3')],
  ['sqlite3', () => loadModule('wasmatrix:sqlite3')],
  ['thread-stream', (_name, _major, loader) => threadStreamWith(loader)],
  ['real-require', (_name, _major, loader) => loader],
]);

const replacements: Record<string, unknown> = {};

/** Returns the node's own version of an installed package that is native or slow, if it has one. */
export function replacementOf(asked: string, file: string, loader: Loader): unknown {
  const name = asked.replace(/-[0-9a-f]{16}$/, ''); // Turbopack adds a hash, and links that name to the package
  const replace = ownVersions.get(name);
  if (!replace) return undefined;
  const at = file.lastIndexOf(`/node_modules/${name}/`);
  const dir = at < 0 ? directoryOf(file) : `${file.slice(0, at)}/node_modules/${name}`;
  const { name: installed = name, version = '' } = packageAround(dir) ?? {};
  if (installed !== name && !/^(bcrypt|better-sqlite3$)/.test(name)) return undefined; // see aliasesToo in packages.go
  replacements[dir] ??= replace(name, Number.parseInt(version, 10), loader);
  return replacements[dir];
}
