// node:module. The bundler has resolved the imports, so require finds only what it has registered.

import type { Callback } from '../core/context';
import { offeredModules } from '../core/modules';
import { builtIn } from '.';
import { nodeError } from './errors';
import { lacks } from './lacking';
import path from './path';
import { fileURLToPath } from './url';

/** Loads the packages that a process asks for by a computed name. See builder/jsbuild/process.go. */
const _bundled: Record<string, Callback | undefined> = Object.create(null);

const builtinModules = offeredModules().flatMap((name) => /^node:(.*)/.exec(name)?.[1] ?? []);
const isBuiltin = (name: string): boolean => builtinModules.includes(`${name}`.replace(/^node:/, ''));

export function createRequire(from: unknown): Callback {
  const fs = (): Record<string, Callback> => builtIn('fs') as Record<string, Callback>;
  const resolve = (name: string): string => {
    if (isBuiltin(name) || _bundled[name]) return name;
    const parent = `${from}`.startsWith('file:') ? fileURLToPath(`${from}`) : `${from}`;
    const file = path.resolve(parent.replace(/[^/]*$/, ''), name);
    if (file.endsWith('.json') && fs().existsSync(file)) return file;
    const advice = name.endsWith('.json') ? 'import it, or add it to files' : 'install it, and import it by a fixed name';
    throw nodeError(Error, 'MODULE_NOT_FOUND', `Cannot find module '${name}': it is not in the bundle; ${advice}`);
  };
  const require = (name: string): unknown =>
    isBuiltin(name)
      ? builtIn(name)
      : _bundled[name]
        ? _bundled[name]()
        : JSON.parse(`${fs().readFileSync(resolve(name))}`.replace(/^\ufeff/, ''));
  return Object.assign(require, { resolve, cache: {}, extensions: {} });
}

class Module {
  exports = {};

  constructor(readonly id = '') {}

  require(name: string): unknown {
    return createRequire(this.id)(name);
  }
}

export default Object.assign(Module, lacks('module', 'SourceMap register registerHooks _load _resolveFilename'), {
  ...{ Module, builtinModules, createRequire, isBuiltin, _bundled, _cache: {}, _extensions: {} },
  findSourceMap: (): undefined => undefined,
  syncBuiltinESMExports(): void {},
});
