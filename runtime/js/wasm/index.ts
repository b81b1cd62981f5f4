// The global WebAssembly. Its modules are the files that the script imports, and the bytes of a process.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { asInterface, bytesOf, internal, isBufferSource } from '../core/idl';
import { type Entity, i32, Live, type Outline, Pages, pageBytes, RuntimeError, type Signature } from './live';

class CompileError extends Error {}
class LinkError extends Error {}

const kinds = ['function', 'table', 'memory', 'global'];
const files = new WeakMap<object, [name: string, outline: Outline]>();
const contents = new WeakMap<object, Pages>();

function find(bytes: unknown): [name: string, refusal: string] {
  return host.wasmFind(isBufferSource(bytes) ? bytesOf('bytes', bytes) : new Uint8Array());
}

function fileWith(bytes: unknown): string {
  const [name, refusal] = find(bytes);
  if (refusal) throw new CompileError(refusal);
  return name;
}

function fileOf(module: unknown): [name: string, outline: Outline] {
  const file = files.get(module as object);
  if (!file) throw new TypeError('the first argument must be a WebAssembly.Module');
  return file;
}

class Module {
  constructor(bytes: unknown, imported?: string) {
    const file = bytes === internal ? imported! : fileWith(bytes);
    files.set(this, [file, host.wasmOutline(file)]);
  }

  static imports(of: unknown): object[] {
    return fileOf(of)[1].imports.map(({ module, name, kind }) => ({ module, name, kind: kinds[kind] }));
  }

  static customSections(of: unknown, name: unknown): ArrayBuffer[] {
    if (name === undefined) throw new TypeError('the second argument must be the name of a section');
    return host.wasmCustomSections(fileOf(of)[0], `${name}`).map((bytes) => bytes.slice().buffer);
  }

  static exports(of: unknown): object[] {
    return fileOf(of)[1].exports.map(({ name, kind }) => ({ name, kind: kinds[kind] }));
  }
}

class Memory {
  constructor({ initial, maximum = 1 << 16, shared = false }: { initial: number; maximum?: number; shared?: boolean }) {
    if (shared) throw new TypeError('scripts have one thread, and no shared memories');
    if (!(initial <= maximum)) throw new RangeError('the initial size of a memory must be a number up to its maximum');
    contents.set(this, new Pages(Math.trunc(initial), maximum));
  }

  get buffer(): ArrayBuffer {
    return contents.get(this)!.bytes.buffer;
  }

  grow(given: number): number {
    const [pages, more] = [contents.get(this)!, given >>> 0];
    const before = pages.bytes.length / pageBytes;
    if (!pages.user) pages.resize((before + more) * pageBytes);
    else if (!pages.user.grow(more))
      throw new RangeError('WebAssembly.Memory.grow(): the memory is at its maximum, or at the limit of --memory');
    return before;
  }
}

function checkExported(live: unknown): void {
  if (!(live instanceof Live)) throw new TypeError('scripts have only the tables and globals that an instance exports');
}

class Global {
  readonly #access: Callback;

  constructor(live: Live, exported: number) {
    checkExported(live);
    this.#access = live.global.bind(live, exported);
  }

  get value(): unknown {
    return this.#access();
  }

  set value(value: unknown) {
    this.#access(value);
  }

  valueOf(): unknown {
    return this.value;
  }
}

class Table {
  readonly #live: Live;
  readonly #index: number;

  constructor(live: Live, index: number) {
    checkExported(live);
    [this.#live, this.#index] = [live, index];
  }

  #access(method: string, n: number, reference = 0): number {
    return host.wasmTable(this.#live.handle(), this.#index, method, n >>> 0, reference);
  }

  get length(): number {
    return this.#access('length', 0);
  }

  get(n: number): unknown {
    const [live, found] = [this.#live, this.#access('get', n)];
    if (found >= 0) return live.follow(found);
    const [params, results] = live.outline.types[-1 - found];
    const signature: Signature = [params + i32, results];
    return (...args: unknown[]) =>
      live.call(live.outline.indirect - 1 - found, signature, Object.assign(args, { [params.length]: n }));
  }

  set(n: number, value?: unknown): void {
    this.#access('set', n, this.#live.refer(value));
  }

  grow(count: number, value?: unknown): number {
    const before = this.#access('grow', count, this.#live.refer(value));
    if (before < 0) throw new RangeError(`WebAssembly.Table.grow(): failed to grow table by ${count}`);
    return before;
  }
}

type Imports = Record<string, Record<string, unknown> | undefined> | undefined;

function link({ module, name, kind }: Entity, given: Imports): unknown {
  if (!given?.[module]) throw new TypeError(`the imports lack the object ${JSON.stringify(module)}`);
  const value = given[module][name];
  if (kinds[kind] === 'function' ? typeof value !== 'function' : !(value instanceof Memory))
    throw new LinkError(`the import ${module}.${name} must be a ${kinds[kind]}`);
  if (contents.get(value as object)?.user)
    throw new LinkError(`another instance has the memory ${module}.${name}, and two can't share one`);
  return value;
}

class Instance {
  readonly exports: object;

  constructor(module: unknown, given?: Imports) {
    const [file, outline] = fileOf(module);
    const imports = outline.imports.map((wanted) => link(wanted, given));
    const [initial, maximum] = outline.pages ?? [0, 0];
    const memory = imports.find((one) => one instanceof Memory) ?? new Memory({ initial, maximum });
    const [live, functions] = [new Live(file, outline, imports, contents.get(memory)!), imports.filter((one) => one !== memory)];
    const exports = Object.create(null);
    for (const [n, { name, kind, index, type }] of outline.exports.entries()) {
      if (kinds[kind] === 'function')
        exports[name] = functions[index] ?? ((...args: unknown[]) => live.call(n, outline.types[type], args));
      else
        exports[name] =
          kinds[kind] === 'memory' ? memory : kinds[kind] === 'table' ? new Table(live, index) : new Global(live, n);
    }
    this.exports = Object.freeze(exports);
    if (outline.start >= 0) live.call(outline.start, ['', ''], []);
  }
}

const classes = { Module, Instance, Memory, Table, Global };
const errors = { CompileError, LinkError, RuntimeError };
for (const [name, type] of Object.entries(classes)) asInterface(`WebAssembly.${name}`, type);
for (const [name, type] of Object.entries(errors)) type.prototype.name = name;

const value = {
  ...{ ...classes, ...errors, [Symbol.toStringTag]: 'WebAssembly' },
  async instantiate(source: unknown, imports?: Imports): Promise<object> {
    if (source instanceof Module) return new Instance(source, imports);
    const module = new Module(source);
    await undefined; // the caller goes on before the module starts
    return { module, instance: new Instance(module, imports) };
  },
  compile: async (bytes: unknown) => new Module(bytes),
  validate: (bytes: unknown) => !find(bytes)[1], // packages test for features with it, so a module that can't run counts as invalid
};
Object.defineProperty(globalThis, 'WebAssembly', { value, writable: true, configurable: true });

export default (file: string): Module => new Module(internal, file);
