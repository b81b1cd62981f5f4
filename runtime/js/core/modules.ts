// The built-in modules, such as node:buffer. The node evaluates those that the app uses, and the
// app's bundle gets them from globalThis[Symbol.for('wasmatrix.module')](name). Stored bundles
// contain that call, so it can't change.

const loaders = new Map<string, () => unknown>();

/** Offers a module. load is called each time that the module is asked for. */
export function offerModule(name: string, load: () => unknown): void {
  loaders.set(name, load);
}

/** Returns the names of all modules. */
export function offeredModules(): string[] {
  return [...loaders.keys()];
}

export function loadModule(name: string): unknown {
  const load = loaders.get(name);
  if (!load) throw new Error(`this node has no module ${name}: upgrade the node`);
  return load();
}

Object.defineProperty(globalThis, Symbol.for('wasmatrix.module'), { value: loadModule });

/** Replaces a module with what a function makes of it, when the module is first asked for. */
export function extendModule<T>(name: string, extend: (module: T) => unknown): void {
  const load = loaders.get(name)!;
  let extended: unknown;
  offerModule(name, () => (extended ??= extend(load() as T)));
}
