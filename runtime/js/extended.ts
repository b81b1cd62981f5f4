// The library with the parts that most scripts don't need. See script.Settings.Extended.

export * from './main';

import './node/callsites';
import { offerKind } from './bindings/kinds';
import { offerModule } from './core/modules';

type Exports = Record<string, (...args: unknown[]) => unknown>;
declare function require(path: string): Exports;

let loaded: Exports | undefined;
const objects = (): Exports => (loaded ??= require('./objects'));

const modules: Record<string, () => unknown> = {
  'cloudflare:node': () => require('./nodehttp/handler').default,
  'cloudflare:sockets': () => require('./net/connect').default,
  'node:console': () => require('./node/system').consoleModule,
  'node:constants': () => require('./fs/constants').constants,
  'node:diagnostics_channel': () => require('./node/diagnostics').default,
  'node:dns': () => require('./net/dns').default,
  'node:dns/promises': () => require('./net/dns').promises,
  'node:fs': () => require('./fs').default,
  'node:fs/promises': () => require('./fs/promises').promises,
  'node:http': () => require('./nodehttp').http,
  'node:https': () => require('./nodehttp').https,
  'node:module': () => require('./node/module').default,
  'node:net': () => require('./net').default,
  'node:os': () => require('./node/system').os,
  'node:perf_hooks': () => require('./node/system').perfHooks,
  'node:punycode': () => require('./node/punycode').default,
  'node:readline': () => require('./node/readline').default,
  'node:readline/promises': () => require('./node/readline').default,
  'node:sqlite': () => require('./sqlite/node').default,
  'node:tls': () => require('./net/tls').default,
  'node:tty': () => require('./node/system').tty,
  'node:zlib': () => require('./compression/zlib').default,
  'wasmatrix:app': () => require('./bindings/app').default,

  // Only the bundler asks for these.
  'wasmatrix:argon2': () => require('./crypto/argon2').default,
  'wasmatrix:bcrypt': () => require('./crypto/bcrypt').default,
  'wasmatrix:better-sqlite3': () => require('./sqlite/better').default,
  'wasmatrix:exports': () => require('./bindings/exports'),
  'wasmatrix:html': () => require('./html'),
  'wasmatrix:lacking': () => require('./node/lacking').default,
  'wasmatrix:objects': objects,
  'wasmatrix:sharp': () => require('./sharp'),
  'wasmatrix:sqlite3': () => require('./sqlite/sqlite3').default,
  'wasmatrix:wasm': () => require('./wasm').default,
  'wasmatrix:websocket': () => require('./net/websocket'),
};

for (const [name, load] of Object.entries(modules)) offerModule(name, load);

offerKind('hyperdrive', (_, name) => require('./net/hyperdrive').hyperdrive(name));
offerKind('ratelimit', (target) => require('./bindings/ratelimit').rateLimiter(target));
offerKind('entrypoint', (target) => objects().entrypoint!(target));
offerKind('absent', (target, name) => require('./bindings/absent').absent(target, name));

// The node calls these, like those of core/entry.ts.
export const takeObjectEvent = (event: unknown): unknown => objects().takeEvent!(event);
export const allocateInObject = (bytes: number): unknown => objects().allocate!(bytes);
export const afterObjectTask = (): unknown => objects().afterTask!();
export { callImport, growMemory, suspendInstances } from './wasm/callbacks';
