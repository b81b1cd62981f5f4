// The further members of the global process.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { loadModule } from '../core/modules';
import { checkInteger } from '../node/errors';
import process from '../node/process';

declare module '../core/host' {
  interface Host {
    /** Returns how many microseconds the guest has computed. */
    processCPU(): number;
  }
}

declare function require(path: string): Functions;

type Usage = { user: number; system: number };
type Functions = Record<string | symbol, Callback>;

/** What the host computes for a guest counts as the guest's own time. */
function cpuUsage({ user, system }: Usage = { user: 0, system: 0 }): Usage {
  checkInteger('prevValue.user', user, 0, Number.MAX_SAFE_INTEGER);
  checkInteger('prevValue.system', system, 0, Number.MAX_SAFE_INTEGER);
  return { user: host.processCPU() - user, system: 0 - system };
}

function resourceUsage(): object {
  const uncounted = `systemCPUTime sharedMemorySize unsharedDataSize unsharedStackSize minorPageFault majorPageFault swappedOut
    fsRead fsWrite ipcSent ipcReceived signalsCount voluntaryContextSwitches involuntaryContextSwitches`.match(/\S+/g)!;
  const maxRSS = host.processMemory()[0] / 1024;
  return { userCPUTime: host.processCPU(), maxRSS, ...Object.fromEntries(uncounted.map((name) => [name, 0])) };
}

function refer(method: string): Callback {
  return (handle?: Functions) => void (handle?.[Symbol.for(`nodejs.${method}`)] ?? handle?.[method])?.call(handle);
}

function loadEnvFile(path: unknown = '.env'): void {
  const [fs, util] = ['node:fs', 'node:util'].map(loadModule) as Functions[];
  const variables = util.parseEnv(fs.readFileSync(path, 'utf8')) as Record<string, string>;
  for (const [name, value] of Object.entries(variables)) process.env[name] ??= value;
}

if (!('mainModule' in process)) Object.assign(process, { mainModule: Reflect.get(globalThis, 'require').main });

export default {
  binding: (name: string) => require('./binding').default(name),
  cpuUsage,
  threadCpuUsage: cpuUsage,
  resourceUsage,
  constrainedMemory: () => host.processMemory()[1],
  availableMemory: () => host.processMemory()[1] - host.processMemory()[0],
  geteuid: () => 0,
  getegid: () => 0,
  getgroups: () => [0],
  ref: refer('ref'),
  unref: refer('unref'),
  loadEnvFile,
  openStdin: () => Reflect.get(process, 'stdin').resume(),
  reallyExit: (code = 0) => host.processExit(code),
  hasUncaughtExceptionCaptureCallback: () => false,
  allowedNodeEnvironmentFlags: new Set(),
  config: { target_defaults: {}, variables: {} },
  debugPort: 9229,
  domain: null,
  moduleLoadList: [],

  // Stack traces always follow the bundle's source map.
  sourceMapsEnabled: true,
  setSourceMapsEnabled(): void {},
};
