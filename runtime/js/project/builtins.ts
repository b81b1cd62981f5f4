// The modules that come from the node, and not from files.

import type { Callback } from '../core/context';
import { loadModule, offeredModules } from '../core/modules';
import { directoryOf, packageAround } from './resolve';

const offered = new Set(offeredModules());
const ofNode = [...offered].filter((name) => name.startsWith('node:')).map((name) => name.slice('node:'.length));

/** The modules that need no prefix. */
export const bare = new Set(ofNode.filter((name) => name !== 'sqlite'));

export const isBuiltin = (name: string): boolean => offered.has(name) || bare.has(name);
export const loadBuiltin = (name: string): unknown => loadModule(bare.has(name) ? `node:${name}` : name);

const replacements: Record<string, unknown> = {};

/** Returns the node's own version of an installed package that is native or slow, if it has one. */
export function replacementOf(name: string, file: string): unknown {
  if (name === 'better-sqlite3') return loadModule('wasmatrix:better-sqlite3');
  if (name !== 'bcrypt' && name !== 'bcryptjs') return undefined;
  const dir = /.*\/node_modules\/bcrypt(js)?(?=\/)/.exec(file)?.[0] ?? directoryOf(file);
  const major = Number.parseInt(packageAround(dir)?.version ?? '', 10);
  replacements[dir] ??= (loadModule('wasmatrix:bcrypt') as Callback)(name, major);
  return replacements[dir];
}
