// The global process. A guest is no process, so most of this only lets packages load.

import { host } from '../core/host';
import { inHandler } from '../core/run';
import { builtIn } from '.';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { decode } from './encodings';
import { checkFunction, nodeError } from './errors';
import { EventEmitter } from './events';

/** Packages choose their features by this version. */
const version = '22.19.0';

function variables(): Record<string, string> {
  const all: Record<string, string> = {};
  const list = host.environment();
  for (let n = 0; n < list.length; n += 2) all[list[n]] = list[n + 1];
  for (const { kind, name, target = '' } of host.settings().bindings ?? []) {
    if (kind === 'json') all[name] ??= target;
  }
  return all;
}

/** Logs have lines, so each write is at least one. */
function output(fd: 1 | 2): EventEmitter {
  return Object.assign(new EventEmitter(), {
    fd,
    isTTY: false,
    writable: true,
    write(chunk: string | Uint8Array, ...rest: unknown[]): boolean {
      host.print(fd, (typeof chunk === 'string' ? chunk : decode(chunk)).replace(/\n$/, ''));
      const done = rest.at(-1);
      if (typeof done === 'function') nextTick(done as Callback);
      return true;
    },
  });
}

const began = host.clock();

function hrtime(earlier: [number, number] = [0, 0]): [number, number] {
  const nanoseconds = hrtime.bigint() - BigInt(earlier[0]) * 1_000_000_000n - BigInt(earlier[1]);
  return [Number(nanoseconds / 1_000_000_000n), Number(nanoseconds % 1_000_000_000n)];
}
hrtime.bigint = (): bigint => BigInt(Math.round(host.clock() * 1e6));

const process = Object.assign(new EventEmitter(), {
  [Symbol.toStringTag]: 'process',
  env: variables(),
  title: 'wasmatrix',
  version: `v${version}`,
  versions: { node: version },
  release: { name: 'node' },
  features: {},
  platform: 'linux',
  arch: 'wasm32',
  pid: 1,
  ppid: 0,
  argv: ['wasmatrix'],
  argv0: 'wasmatrix',
  execArgv: [],
  stdout: output(1),
  stderr: output(2),
  hrtime,
  cwd: (): string => '/',
  uptime: (): number => (host.clock() - began) / 1000,
  getBuiltinModule: builtIn,

  nextTick(callback: Callback, ...args: unknown[]): void {
    checkFunction('callback', callback);
    nextTick(() => callback(...args));
  },

  emitWarning(warning: string | Error, kind?: string | { type?: string }): void {
    const name = (typeof kind === 'string' ? kind : kind?.type) ?? 'Warning';
    const error = typeof warning === 'string' ? Object.assign(new Error(warning), { name }) : warning;
    host.print(2, `${error.name}: ${error.message}`);
    nextTick(() => process.emit('warning', error));
  },

  /** Ends the run. The error keeps the caller from going on. */
  exit(code = 0): never {
    const message = `the script has called process.exit(${code})`;
    if (inHandler()) host.finish(code === 0 ? undefined : message);
    throw nodeError(Error, 'ERR_PROCESS_EXIT', message);
  },
});

// The bundler exports them without their object.
for (const name of ['on', 'once', 'off', 'addListener', 'removeListener', 'removeAllListeners', 'emit', 'listeners'] as const) {
  Object.assign(process, { [name]: (process[name] as Callback).bind(process) });
}

export default process;
