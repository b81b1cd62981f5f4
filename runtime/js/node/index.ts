// The modules of Node.js. esbuild turns each require into a call that evaluates the file once.

import { host } from '../core/host';
import { loadModule, offeredModules, offerModule } from '../core/modules';

declare function require(path: string): Record<string, unknown>;

const modules: Record<string, (() => unknown) | undefined> = {
  'node:assert': () => require('./assert').default,
  'node:assert/strict': () => require('./assert').strict,
  'node:async_hooks': () => require('./async_hooks').default,
  'node:buffer': () => require('./buffer_module').default,
  'node:crypto': () => require('./crypto').default,
  'node:events': () => require('./events').default,
  'node:path': () => require('./path').default,
  'node:path/posix': () => require('./path').default,
  'node:process': () => require('./process').default,
  'node:querystring': () => require('./querystring').default,
  'node:stream': () => require('./stream').default,
  'node:stream/consumers': () => require('./stream_consumers').default,
  'node:stream/promises': () => require('./stream').promises,
  'node:stream/web': () => require('./stream_web').default,
  'node:string_decoder': () => require('./string_decoder').default,
  'node:timers': () => require('./timers').default,
  'node:timers/promises': () => require('./timers').promises,
  'node:url': () => require('./url').default,
  'node:util': () => require('./util').default,
  'node:util/types': () => require('./types').default,
};

for (const [name, load] of Object.entries(modules)) offerModule(name, load!);

const { node, nodeTimers, modules: used = [] } = host.settings();

/** Returns a module for process.getBuiltinModule. */
export function builtIn(name: string): unknown {
  const full = name.startsWith('node:') ? name : `node:${name}`;
  // It would lose its context at each await, unless the bundler has seen it.
  return (full === 'node:async_hooks' ? used : offeredModules()).includes(full) ? loadModule(full) : undefined;
}

if (node) {
  const globals = { global: globalThis, Buffer: require('./buffer').Buffer, process: require('./process').default };
  for (const [name, value] of Object.entries(globals)) {
    Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
  }
}

if (nodeTimers) {
  const { promises: _, ...timers } = require('./timers').default as Record<string, unknown>;
  Object.assign(globalThis, timers);
}
