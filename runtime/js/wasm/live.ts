// The state of an instance, and the calls in both directions.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { awake, calling, type Running } from './callbacks';

/** Parameters and results, with the byte of each type as a character. */
export type Signature = [params: string, results: string];

export interface Entity {
  module: string;
  name: string;
  kind: number;
  index: number;
  type: number;
}

/** See outline in adapt.go. */
export interface Outline {
  types: Signature[];
  imports: Entity[];
  exports: Entity[];
  pages: [initial: number, maximum: number] | null;
  start: number;
  indirect: number;
}

declare module '../core/host' {
  interface Host {
    wasmFind(bytes: Uint8Array): [name: string, refusal: string];
    wasmOutline(file: string): Outline;
    wasmCustomSections(file: string, name: string): Uint8Array[];
    wasmInstantiate(file: string, memory: Uint8Array, saved: Uint8Array | undefined): number;
    wasmSave(instance: number): [state: Uint8Array, complete: boolean];
    wasmClose(instance: number): void;
    wasmCall(instance: number, exported: number, slots: Uint8Array): string | false | undefined;
    wasmGrow(instance: number, pages: number): boolean;
    wasmGlobal(instance: number, exported: number, slot: Uint8Array, set: boolean): string;
    wasmTable(instance: number, table: number, method: string, index: number, reference: number): number;
  }
}

export class RuntimeError extends Error {}

export const [i32, i64, f32, f64] = '\x7f\x7e\x7d\x7c';
export const pageBytes = 64 << 10;
const [mostValues, mostLive] = [128, 8];

const slots = new Uint8Array(8 * mostValues);
const [ints, longs, floats, doubles] = [
  new Int32Array(slots.buffer),
  new BigInt64Array(slots.buffer),
  new Float32Array(slots.buffer),
  new Float64Array(slots.buffer),
];

/** The content of a Memory. */
export class Pages {
  bytes: Uint8Array<ArrayBuffer>;
  user: Live | undefined;

  constructor(
    initial: number,
    readonly maximum: number,
  ) {
    this.bytes = new Uint8Array(initial * pageBytes);
  }

  resize(size: number): Uint8Array {
    if (size > this.maximum * pageBytes) throw new RangeError('WebAssembly.Memory.grow(): Maximum memory size exceeded');
    this.bytes = new Uint8Array(this.bytes.buffer.transfer(size));
    return this.bytes;
  }
}

export class Live implements Running {
  #handle = 0;
  #saved: [state: Uint8Array, complete: boolean] | undefined;
  #thrown: unknown;
  /** The values of the external references, which count from 1. Unused ones are holes. */
  #references: unknown[] = [null];
  #unused: number[] = [];
  #sweepAt = 1024;

  constructor(
    private readonly file: string,
    readonly outline: Outline,
    private readonly imports: unknown[],
    private readonly pages: Pages,
  ) {
    this.handle();
    pages.user = this;
  }

  /** Returns the number of the host's instance, which it creates if necessary. */
  handle(): number {
    if (this.#handle !== 0) return this.#handle;
    if (this.#saved?.[1] === false)
      throw new RuntimeError(
        `an instance of ${this.file} can't be saved, as it changes references to functions or vectors: create it in the handler`,
      );
    if (awake.size === mostLive) [...awake].find((other) => !calling.includes(other))?.suspend();
    this.#handle = host.wasmInstantiate(this.file, this.pages.bytes, this.#saved?.[0]);
    awake.add(this);
    return this.#handle;
  }

  suspend(): void {
    this.#saved = host.wasmSave(this.#handle);
    host.wasmClose(this.#handle);
    this.#handle = 0;
    awake.delete(this);
  }

  refer(value: unknown): number {
    if (value === null) return 0;
    const reference = this.#unused.pop() ?? this.#references.length;
    this.#references[reference] = value;
    return reference;
  }

  follow(reference: number): unknown {
    return this.#references[reference];
  }

  /** Forgets the references that no table has. No call of the instance may be in progress. */
  #sweep(): void {
    const [state, complete] = host.wasmSave(this.handle());
    const used = new Set(new Uint32Array(state.buffer)).add(0);
    if (complete) this.#unused = [...this.#references.keys()].filter((n) => !used.has(n));
    for (const reference of this.#unused) this.#references[reference] = undefined;
    this.#sweepAt = 1024 + 2 * (this.#references.length - this.#unused.length);
  }

  #store(types: string, values: unknown[]): void {
    for (let n = 0; n < types.length; n++) {
      const type = types[n];
      if (type === i32) ints[2 * n] = values[n] as number;
      else if (type === i64) longs[n] = values[n] as bigint;
      else if (type === f32) floats[2 * n] = values[n] as number;
      else if (type === f64) doubles[n] = values[n] as number;
      else ints[2 * n] = this.refer(values[n]);
    }
  }

  #load(types: string): unknown[] {
    const values = [];
    for (let n = 0; n < types.length; n++) {
      const type = types[n];
      values[n] =
        type === i32
          ? ints[2 * n]
          : type === i64
            ? longs[n]
            : type === f32
              ? floats[2 * n]
              : type === f64
                ? doubles[n]
                : this.follow(ints[2 * n]);
    }
    return values;
  }

  #enter<T>(call: (handle: number, number: number, slots: Uint8Array) => T, number: number): T {
    calling.push(this);
    try {
      return call(this.handle(), number, slots);
    } finally {
      calling.pop();
    }
  }

  call(exported: number, signature: Signature, args: unknown[]): unknown {
    if (this.#references.length - this.#unused.length > this.#sweepAt && !calling.includes(this)) this.#sweep();
    this.#store(signature[0], args);
    const trap = this.#enter(host.wasmCall, exported);
    if (trap === false) throw this.#thrown;
    if (trap !== undefined)
      throw trap.startsWith('stack overflow') ? new RangeError('Maximum call stack size exceeded') : new RuntimeError(trap);
    const results = this.#load(signature[1]);
    return results.length > 1 ? results : results[0];
  }

  callImport(index: number): boolean {
    try {
      const { 0: params, 1: results } = this.outline.types[this.outline.imports[index].type];
      const result = (this.imports[index] as Callback).apply(undefined, this.#load(params));
      this.#store(results, results.length > 1 ? [...(result as unknown[])] : [result]);
      return true;
    } catch (error) {
      this.#thrown = error;
      return false;
    }
  }

  grow(pages: number): boolean {
    return this.#enter(host.wasmGrow, pages);
  }

  growMemory(bytes: number): Uint8Array {
    return this.pages.resize(bytes);
  }

  /** Returns the value of an exported global, after it has set it to a value if there is one. */
  global(exported: number, ...value: unknown[]): unknown {
    const type = host.wasmGlobal(this.handle(), exported, slots, false);
    if (value.length > 0) {
      this.#store(type, value);
      host.wasmGlobal(this.handle(), exported, slots, true);
    }
    return this.#load(type)[0];
  }
}
