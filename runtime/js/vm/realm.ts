// A realm whose global variables are the properties of an object.

import { weakly } from '../names/weakref';
import { host } from '../core/host';
import { startTimer } from '../core/timers';

type Global = typeof globalThis;
type Key = string | symbol;

declare module '../core/host' {
  interface Host {
    vmCreate(): [address: number, global: Global, heapBytes: number];
    /** Returns the bytes that are left in the heap. */
    vmCollect(): number;
    /** Throws if a script has a syntax error. */
    vmCheck(file: string, source: string): void;
    /** The address of the process's own realm is 0. */
    vmRun(file: string, source: string, address: number): unknown;
  }
}

export class Realm {
  readonly #address: number;
  readonly #sandbox: object;
  readonly global: Global;
  /** A function keeps the address valid, even if a script deletes all globals. */
  readonly anchor: object;
  readonly #builtIn: Set<Key>;
  /** The names that both objects have, each with the getter through which one of them reads the other. */
  readonly #shared = new Map<Key, () => unknown>();

  /** Without a sandbox, the global object stands for itself. */
  constructor(sandbox?: object) {
    const [address, global, heapBytes] = host.vmCreate();
    this.#address = address;
    this.global = global;
    this.#sandbox = sandbox ?? this.global;
    this.anchor = this.global.Object;
    retain(this.anchor, heapBytes);
    equip(this.global);
    this.#builtIn = new Set(Reflect.ownKeys(this.global));
  }

  run(file: string, source: string): unknown {
    this.#share();
    try {
      return host.vmRun(file, source, this.#address);
    } finally {
      this.#share();
    }
  }

  /** Gives both objects the same names. The engine can't intercept the access to a global object. */
  #share(): void {
    const [global, sandbox] = [this.global, this.#sandbox];
    if (global === sandbox) return;
    for (const [key, getter] of this.#shared) {
      if (!(key in sandbox) || !Object.hasOwn(global, key)) {
        this.#shared.delete(key);
        Reflect.deleteProperty(sandbox, key);
        if (!Reflect.deleteProperty(global, key)) Reflect.set(global, key, undefined);
      } else if (getterOf(global, key) !== getter && getterOf(sandbox, key) !== getter) {
        this.#adopt(key); // a declaration has replaced it
      }
    }
    for (let owner = sandbox; owner && owner !== Object.prototype; owner = Object.getPrototypeOf(owner)) {
      for (const key of Reflect.ownKeys(owner)) if (!this.#shared.has(key)) this.#forward(global, sandbox, key);
    }
    for (const key of Reflect.ownKeys(global)) if (!this.#shared.has(key) && !this.#builtIn.has(key)) this.#adopt(key);
  }

  /** Moves a global to the sandbox. One that `var` or `function` has declared must stay where it is. */
  #adopt(key: Key): void {
    const property = Reflect.getOwnPropertyDescriptor(this.global, key)!;
    if (!property.configurable) this.#forward(this.#sandbox, this.global, key);
    else if (Reflect.defineProperty(this.#sandbox, key, property)) this.#forward(this.global, this.#sandbox, key);
  }

  #forward(from: object, to: object, key: Key): void {
    const get = (): unknown => {
      const value = Reflect.get(to, key);
      return value === this.#sandbox ? this.global : value; // as for `window`
    };
    function set(this: object, value: unknown): void {
      const inherits = Object.prototype.isPrototypeOf.call(from, this); // then it gets its own property
      Reflect.set(to, key, value, inherits ? this : to);
    }
    const enumerable = Object.prototype.propertyIsEnumerable.call(to, key);
    if (Reflect.defineProperty(from, key, { get, set, enumerable, configurable: true })) this.#shared.set(key, get);
  }
}

const getterOf = (owner: object, key: Key): unknown => Reflect.getOwnPropertyDescriptor(owner, key)?.get;

/** Gives a global object what it has in V8. The library implements some of that, so the realms share it. */
function equip(global: Global): void {
  const copy = (from: object, to: object, names: RegExp): void => {
    for (const name of Object.getOwnPropertyNames(from)) {
      if (names.test(name)) Object.defineProperty(to, name, Object.getOwnPropertyDescriptor(from, name)!);
    }
  };
  for (const name of ['DOMException', 'atob', 'btoa', 'performance', 'queueMicrotask']) Reflect.deleteProperty(global, name);
  for (const type of ['Array', 'BigInt', 'Number', 'String'] as const) {
    copy(globalThis[type].prototype, global[type].prototype, /locale/i);
  }
  copy(RegExp, global.RegExp, /^(\$|input|last)|Context$/);
  copy(Math, global.Math, /^random$/); // the engine would seed it with the time
  copy(globalThis, global, /^(Intl|Date|DataView|\w*ArrayBuffer|(Big|Float|Int|Uint)\w+Array)$/); // the library checks with instanceof
  const silent = Object.fromEntries(Object.keys(Reflect.get(globalThis, 'console')).map((name) => [name, () => {}]));
  Object.defineProperty(global, 'console', { value: silent, writable: true, configurable: true });
}

// A waiting microtask uses the realm that has queued it, but doesn't keep it alive. So realms are
// freed only at the start of a task, when no microtask waits.
let retained: object[] = [];
const leastGarbage = 16;
const leastGarbageBytes = 4 << 20;
let collectAt = leastGarbage;
let collectAtBytes = leastGarbageBytes;

function retain(anchor: object, heapBytes: number): void {
  if (retained.push(anchor) < collectAt && heapBytes < collectAtBytes) return;
  [collectAt, collectAtBytes] = [Infinity, Infinity]; // one timer is enough
  startTimer(() => {
    const all = retained.splice(0).map(weakly);
    const alive = host.vmCollect();
    retained = all.flatMap((one) => one() ?? []);
    collectAt = 2 * retained.length + leastGarbage;
    collectAtBytes = alive + Math.max(alive / 4, leastGarbageBytes);
  }, 0);
}
