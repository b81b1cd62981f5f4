// The exports that work, by module. Larger ones have files of their own, which load on demand.

import { splitAt } from '../core/lastmatch';
import type { Callback } from '../core/context';
import { host } from '../core/host';
import { loadModule } from '../core/modules';
import { CloseEvent, MessageEvent } from '../events';
import { ownAddress } from '../net/ports';
import { Buffer, wrap } from '../node/buffer';
import { decode, encode } from '../node/encodings';
import { checkInteger, invalidValue } from '../node/errors';
import { type EventEmitter, initEmitter } from '../node/events';
import url from '../node/url';

export type Exports = Record<string, unknown>;
declare function require(path: string): Record<string, Exports>;

const numbers = (): Record<string, Exports> => require('./constants');

/** Stands for a function whose subject doesn't exist here, such as a cache or another thread. */
function nothing(): void {}

/** Adds entries to a module's table of constants, which may be frozen. Its own entries then stay read-only. */
const moreConstants = (module: Exports, more: Exports): Exports => ({
  constants: Object.defineProperties({ ...more }, Object.getOwnPropertyDescriptors(module.constants ?? {})),
});

function dns(): Exports {
  const codes = `ADDRGETNETWORKPARAMS BADFAMILY BADFLAGS BADHINTS BADNAME BADQUERY BADRESP BADSTR CANCELLED DESTRUCTION FILE
    FORMERR LOADIPHLPAPI NOMEM NONAME NOTINITIALIZED`.match(/\S+/g)!;
  return {
    ...Object.fromEntries(codes.map((code) => [code, `E${code}`])),
    EOF: 'EOF',
    getDefaultResultOrder: () => 'verbatim',
    getServers: () => ['127.0.0.11'], // as in a container, where this address stands for the host's servers
  };
}

function transcode(source: Uint8Array, from: string, to: string): Buffer {
  for (const name of [from, to]) {
    if (!/^(ascii|latin1|binary|utf-?8|utf-?16le|ucs-?2)$/i.test(name)) throw invalidValue('encoding', name);
  }
  const text = decode(source, from);
  if (/^u/i.test(to)) return wrap(encode(text, to));
  return wrap(encode(text.replace(/^a/i.test(to) ? /\P{ASCII}/gu : /[\u0100-\u{10ffff}]/gu, '?'), to));
}

function unescapeBuffer(text: string, decodeSpaces = false): Buffer {
  const parts = splitAt(decodeSpaces ? text.replaceAll('+', ' ') : text, /%([0-9a-f]{2})/i);
  return Buffer.concat(parts.map((part, n) => encode(part, n % 2 ? 'hex' : 'latin1')));
}

function fileURLToPathBuffer(given: unknown): Buffer {
  // Escaped twice, the bytes that aren't UTF-8 survive. An escaped slash stays an error.
  return unescapeBuffer(url.fileURLToPath(new url.URL(`${given}`).href.replace(/%(?!2f)/gi, '%25')));
}

/** Describes the interfaces of a container. eth0 has no subnet, because programs may trust the clients in their own. */
function networkInterfaces(): object {
  const address = ownAddress();
  const mac = [2, 0x42, ...address.split('.').map(Number)].map((byte) => byte.toString(16).padStart(2, '0')).join(':');
  const loopback = { address: '127.0.0.1', netmask: '255.0.0.0', family: 'IPv4', mac: '00:00:00:00:00:00' };
  return {
    lo: [{ ...loopback, internal: true, cidr: '127.0.0.1/8' }],
    eth0: [{ address, netmask: '255.255.255.255', family: 'IPv4', mac, internal: false, cidr: `${address}/32` }],
  };
}

function ofModule(): Exports {
  const compileCacheStatus = { FAILED: 0, ENABLED: 1, ALREADY_ENABLED: 2, DISABLED: 3 };
  return {
    constants: { compileCacheStatus },
    globalPaths: [],
    enableCompileCache: () => ({ status: compileCacheStatus.DISABLED }),
    flushCompileCache: nothing,
    getCompileCacheDir: nothing,
    // Stack traces always follow the bundle's source map.
    getSourceMapsSupport: () => ({ enabled: true, nodeModules: true, generatedCode: false }),
    setSourceMapsSupport: nothing,
  };
}

function ofThreads(): Exports {
  const marked = new WeakSet();
  return {
    isInternalThread: false,
    resourceLimits: {},
    threadName: '',
    markAsUncloneable: nothing,
    markAsUntransferable: (value: object) => void (Object(value) === value && marked.add(value)),
    isMarkedAsUntransferable: (value: object) => marked.has(value),
    ...require('../child/threads').default,
  };
}

function ofTLS(module: Exports): Exports {
  const { rootCertificates } = require('../net/context') as unknown as typeof import('../net/context');
  // The list takes 200 kB, and few programs read it.
  Object.defineProperty(module, 'rootCertificates', { get: rootCertificates, enumerable: true, configurable: true });
  return { CLIENT_RENEG_LIMIT: 3, CLIENT_RENEG_WINDOW: 600, DEFAULT_ECDH_CURVE: 'auto' };
}

/** The heap is the guest's memory, as for process.memoryUsage. */
function getHeapStatistics(): object {
  const [used, limit] = host.processMemory();
  return {
    ...{ total_heap_size: used, total_physical_size: used, used_heap_size: used },
    ...{ heap_size_limit: limit, total_available_size: limit - used, number_of_native_contexts: 1 },
    ...{ total_heap_size_executable: 0, malloced_memory: 0, peak_malloced_memory: 0, does_zap_garbage: 0, external_memory: 0 },
    ...{ number_of_detached_contexts: 0, total_global_handles_size: 0, used_global_handles_size: 0 },
  };
}

const symbols = (...names: string[]): Exports => Object.fromEntries(names.map((name) => [name, Symbol(name)]));

export const additions: Record<string, ((module: Exports) => Exports) | undefined> = {
  async_hooks: () => ({ asyncWrapProviders: { NONE: 0 } }),
  buffer: () => ({ transcode }),
  child_process: () => require('../child').default,
  cluster: (module) => (require('../child/cluster').default as unknown as (cluster: Exports) => Exports)(module),
  console: () => ({ createTask: () => ({ run: (f: Callback) => f() }) }),
  crypto: (module) => ({
    ...require('./ecdh').default,
    ...require('./x509').default,
    ...moreConstants(module, numbers().crypto),
  }),
  dns,
  'dns/promises': dns,
  domain: () => ({ active: null }),
  events: () => ({
    usingDomains: false,
    init(this: EventEmitter, options?: object): void {
      initEmitter(this, options);
    },
  }),
  fs: (module) => ({ FileReadStream: module.ReadStream, FileWriteStream: module.WriteStream }),
  // node:fs has the same object.
  'fs/promises': (module) => ({ constants: Object.assign(module.constants as Exports, numbers().files) }),
  http: () => ({
    CloseEvent,
    MessageEvent,
    WebSocket: Reflect.get(globalThis, 'WebSocket'),
    setMaxIdleHTTPParsers: (most: unknown) => checkInteger('max', most, 1, Number.MAX_SAFE_INTEGER), // none is kept
  }),
  http2: () => symbols('sensitiveHeaders'),
  inspector: () => ({ close: nothing }),
  module: ofModule,
  os: () => ({ constants: numbers().os, getPriority: () => 0, networkInterfaces, release: () => '6.1.0', version: () => '#1' }),
  perf_hooks: () => require('./performance').default,
  process: () => require('./process').default,
  punycode: () => ({ version: '2.1.0' }),
  querystring: () => ({ unescapeBuffer }),
  repl: () => ({
    ...symbols('REPL_MODE_SLOPPY', 'REPL_MODE_STRICT'),
    builtinModules: (loadModule('node:module') as Exports).builtinModules,
  }),
  stream: () => require('./stream').default,
  tls: ofTLS,
  trace_events: () => ({ getEnabledCategories: nothing }),
  url: () => ({
    domainToUnicode: (domain: string) => host.nodePunycode(url.domainToASCII(domain), false),
    fileURLToPathBuffer,
    resolveObject: (from: string, to: string) => (from ? url.parse(url.resolve(url.format(from), url.format(to))) : to),
  }),
  util: () => require('./util').default,
  v8: () => ({ getHeapStatistics, getHeapSpaceStatistics: () => [], startupSnapshot: { isBuildingSnapshot: () => false } }),
  vm: () => require('../vm').default,
  worker_threads: ofThreads,
  zlib: (module) => moreConstants(module, require('./zstd').constants),
};
