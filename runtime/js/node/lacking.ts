// Stand-ins for what scripts can't have. Packages load such modules for features that few apps use,
// so only a call throws.

import type { Callback } from '../core/context';
import { MessageChannel, MessagePort } from '../events';
import { nodeError } from './errors';
import { EventEmitter } from './events';

/** Returns functions that say that they are absent. Classes can extend them. */
export function lacks(module: string, names: string): Record<string, Callback> {
  const absent = (name: string): Callback =>
    function lacking() {
      throw nodeError(Error, 'ERR_METHOD_NOT_IMPLEMENTED', `wasmatrix lacks ${name} of node:${module}`);
    };
  return Object.fromEntries(names.match(/\S+/g)!.map((name) => [name, absent(name)]));
}

const functions: Record<string, string | undefined> = {
  child_process: 'ChildProcess exec execFile execFileSync execSync fork spawn spawnSync',
  cluster: 'fork setupMaster setupPrimary',
  dgram: 'Socket createSocket',
  domain: 'Domain create',
  http2: 'Http2ServerRequest Http2ServerResponse connect createSecureServer createServer',
  inspector: 'Session open',
  v8: 'deserialize getHeapSpaceStatistics getHeapStatistics serialize writeHeapSnapshot',
  vm: 'Script compileFunction createContext runInContext runInNewContext runInThisContext',
  worker_threads: 'Worker',
};

export const standIns = Object.keys(functions);

const facts: Record<string, object | undefined> = {
  cluster: Object.assign(new EventEmitter(), { isMaster: true, isPrimary: true, isWorker: false, workers: {} }),
  http2: { constants: {} },
  inspector: { url: (): undefined => undefined },
  worker_threads: { isMainThread: true, parentPort: null, threadId: 0, workerData: null, MessageChannel, MessagePort },
};

export default function standIn(name: string): object {
  const module = name.replace(/^node:|\/promises$/g, '');
  const names = functions[module];
  if (!names) throw nodeError(Error, 'MODULE_NOT_FOUND', `there is no module ${name}`);
  return Object.assign(facts[module] ?? {}, lacks(module, names));
}
