// The kinds of bindings, and env with its variables.

import { host } from '../core/host';
import { env } from '../core/run';

declare module '../core/host' {
  interface Host {
    bindingGranted(providerType: string): boolean;
  }
}

export function define(name: string, value: unknown): void {
  Object.defineProperty(env, name, { value, writable: true, enumerable: true, configurable: true });
}

const variables = host.environment();
for (let n = 0; n < variables.length; n += 2) define(variables[n]!, variables[n + 1]);

const { bindings } = host.settings();

/** Adds the script's bindings of a kind to env. */
export function offerKind(kind: string, create: (target: string, name: string, delay?: number) => unknown): void {
  for (const binding of bindings ?? []) {
    // A variable or secret of the instance replaces a value from the app's configuration.
    if (binding.kind !== kind || (kind === 'json' && Object.hasOwn(env, binding.name))) continue;
    define(binding.name, create(binding.target ?? '', binding.name, binding.delay));
  }
}

/** Gives a script that lists no bindings one that is undefined while the instance has no grant of a type. */
export function offerDefault(name: string, providerType: string, binding: object): void {
  if (bindings !== undefined || Object.hasOwn(env, name)) return;
  Object.defineProperty(env, name, {
    get: () => (host.bindingGranted(providerType) ? binding : undefined),
    set: (value: unknown) => define(name, value),
    enumerable: true,
    configurable: true,
  });
}
