// Completes each module of Node.js when the process first asks for it.

import { extendModule, loadModule, offeredModules, offerModule } from '../core/modules';
import standIn, { lacks, standIns } from '../node/lacking';
import { additions, type Exports } from './additions';
import { throwing, unset } from './gaps';
import './weakref';

declare function require(path: string): Exports;

/** Modules that Node.js also offers as a property of another one. */
const nested: Record<string, Record<string, string> | undefined> = {
  assert: { strict: 'assert/strict' },
  dns: { promises: 'dns/promises' },
  fs: { promises: 'fs/promises' },
  path: { win32: 'path/win32' },
  readline: { promises: 'readline/promises' },
};

function complete(name: string, module: Exports): Exports {
  Object.assign(module, additions[name]?.(module));
  for (const [key, other] of Object.entries(nested[name] ?? {})) module[key] = loadModule(`node:${other}`);
  const gaps: Exports = throwing[name] ? lacks(name, throwing[name]) : {};
  for (const key of unset[name]?.split(' ') ?? []) gaps[key] = undefined;
  for (const key of Object.keys(gaps)) if (!(key in module)) module[key] = gaps[key];
  return module;
}

for (const name of standIns) offerModule(`node:${name}`, () => standIn(name));
for (const name of ['repl', 'trace_events', 'wasi']) offerModule(`node:${name}`, () => ({}));
offerModule('node:path/win32', () => require('./win32').default);
offerModule('node:constants', () => require('./constants').all);

for (const name of offeredModules()) {
  if (name.startsWith('node:')) extendModule(name, (module: Exports) => complete(name.slice('node:'.length), module));
}
for (const [alias, name] of Object.entries({ 'inspector/promises': 'inspector', 'path/posix': 'path', sys: 'util' })) {
  offerModule(`node:${alias}`, () => loadModule(`node:${name}`));
}
offerModule('wasmatrix:lacking', () => (name: string) => (offeredModules().includes(name) ? loadModule(name) : standIn(name)));
