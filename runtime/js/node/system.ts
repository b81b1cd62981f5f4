// The small modules that describe the machine. A guest sees only itself.

import { console, format } from '../console';
import { host } from '../core/host';
import { performance } from '../events';
import { lacks } from './lacking';
import process from './process';

declare module '../core/host' {
  interface Host {
    processMemory(): [used: number, limit: number];
  }
}

export const signals: Record<string, number> = Object.fromEntries(
  'HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM'.split(' ').map((name, n) => [`SIG${name}`, n + 1]),
);

export function memoryUsage(): object {
  const rss = memoryUsage.rss();
  return { rss, heapTotal: rss, heapUsed: rss, external: 0, arrayBuffers: 0 };
}
memoryUsage.rss = (): number => host.processMemory()[0];

const homedir = (): string => process.env.HOME ?? '/';

export const os = {
  EOL: '\n',
  devNull: '/dev/null',
  constants: { signals, errno: {}, priority: {} },
  homedir,
  arch: () => process.arch,
  machine: () => process.arch,
  platform: () => process.platform,
  type: () => 'Linux',
  release: () => '',
  version: () => '',
  endianness: () => 'LE',
  hostname: () => process.env.HOSTNAME ?? 'localhost',
  tmpdir: () => (process.env.TMPDIR || process.env.TMP || process.env.TEMP || '/tmp').replace(/(?!^)\/$/, ''),
  uptime: process.uptime,
  loadavg: () => [0, 0, 0],
  totalmem: () => host.processMemory()[1],
  freemem: () => host.processMemory()[1] - memoryUsage.rss(),
  availableParallelism: () => 1,
  cpus: () => [{ model: 'WebAssembly', speed: 0, times: { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 } }],
  networkInterfaces: () => ({}),
  userInfo: () => ({ uid: 0, gid: 0, username: 'root', homedir: homedir(), shell: null }),
};

export const tty = { isatty: () => false, ...lacks('tty', 'ReadStream WriteStream') };

export const perfHooks = {
  // Node.js answers with zeros, too, while it has no measurement.
  performance: Object.assign(performance, { eventLoopUtilization: () => ({ idle: 0, active: 0, utilization: 0 }) }),
  constants: {},
  ...lacks('perf_hooks', 'PerformanceObserver createHistogram monitorEventLoopDelay'),
};

type Output = { write(text: string): unknown };

class Console {
  constructor(first: Output | { stdout: Output; stderr?: Output }, second?: Output) {
    const { stdout, stderr = stdout } = 'write' in first ? { stdout: first, stderr: second } : first;
    const [log, error] = [stdout, stderr].map(
      (to) =>
        (...args: unknown[]) =>
          void to.write(`${format(...args)}\n`),
    );
    Object.assign(this, console, { log, info: log, debug: log, error, warn: error });
  }
}

export const consoleModule = Object.assign(console, { Console });
