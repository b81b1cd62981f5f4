// Durable Objects and the stubs of other Workers.

import { D1Database } from '../bindings/d1';
import { define } from '../bindings/kinds';
import { KvNamespace } from '../bindings/kv';
import { WorkerQueue } from '../bindings/queue';
import { R2Bucket } from '../bindings/r2';
import type { Callback } from '../core/context';
import { expose, internal } from '../core/idl';
import { loopbacks } from '../core/run';
import { host } from './host';
import { DurableObjectId, DurableObjectNamespace } from './namespace';
import { afterCommit } from './sections';
import { isObject } from './serve';
import { WebSocketRequestResponsePair } from './state';
import { Fetcher } from './stub';

export { allocate } from './memory';
export { afterTask } from './sections';
export { takeEvent } from './serve';

expose({ DurableObjectId, DurableObjectNamespace, WebSocketRequestResponsePair });

for (const [binding, name] of Object.entries(host.objectClasses())) {
  const namespace = new DurableObjectNamespace(internal, binding);
  if (!binding.startsWith('exports.')) define(binding, namespace); // see fact.Unbound
  if (name !== '') Object.defineProperty(loopbacks, name, { value: namespace, enumerable: true, configurable: true });
}

/** Returns the binding for an Address in JSON. */
export function entrypoint(target: string): Fetcher {
  return new Fetcher(JSON.parse(target));
}

const AsyncFunction = (async () => {}).constructor;

/**
 * These bindings block the script until an object's writes are replicated. They begin after the
 * current task, so that they don't split its transaction.
 */
function postponeMethods(prototype: Record<string, Callback>): void {
  for (const [name, { value: method }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
    if (!(method instanceof AsyncFunction)) continue;
    prototype[name] = function (...args) {
      const call = (): unknown => (method as Callback).apply(this, args);
      return isObject && host.storageWriting() ? new Promise<void>(afterCommit).then(call) : call();
    };
  }
}

const database = new D1Database('');
for (const binding of [database, database.prepare(''), new KvNamespace(''), new R2Bucket(''), new WorkerQueue('')]) {
  postponeMethods(Object.getPrototypeOf(binding));
}
