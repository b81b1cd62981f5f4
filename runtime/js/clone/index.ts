// structuredClone. Values never leave the guest, so it copies them without serializing them.

import { dictionary, expose, interfaces, required } from '../core/idl';

type Clone = <T>(value: T) => T;

/** Returns the copy of a value. If the value can contain itself, it calls remember before clone. */
type Copier<T> = (value: T, clone: Clone, remember: <C>(copy: C) => C) => T;

/** The keys are prototypes. */
const copiers = new Map<object, Copier<never>>();
const movers = new Map<object, (value: never) => object>();

/** Lets structuredClone copy the instances of a class, and of its subclasses that are no interfaces. */
export function cloneable<T extends object>(type: { prototype: T }, copy: Copier<T>): void {
  copiers.set(type.prototype, copy as unknown as Copier<never>);
}

/** Lets the instances of a class be transferred. move returns a new one, and leaves the old one unusable. */
export function transferable<T extends object>(type: { prototype: T }, move: (value: T) => T): void {
  movers.set(type.prototype, move);
}

export function structuredClone<T>(value: T, options: { transfer?: Iterable<object> } | null = null): T {
  required('structuredClone', arguments.length, 1);
  return cloneWithTransfer(value, transferList(options)).copy;
}

/** Returns the option transfer as an array. */
export function transferList(options: { transfer?: Iterable<object> } | null): object[] {
  const { transfer = [] } = dictionary('the options', options);
  const list = [...transfer];
  if (typeof transfer === 'string' || list.some((item) => Object(item) !== item)) {
    throw new TypeError('the option transfer must be a list of objects');
  }
  return list;
}

/** Copies a value. It also returns what each item of the list has become. */
export function cloneWithTransfer<T>(root: T, list: object[]): { copy: T; transferred: object[] } {
  const copies = new Map<unknown, unknown>();
  list.forEach(checkTransfer);

  function clone<V>(value: V): V {
    if (typeof value === 'function') throw refuse(`the function ${value.name || 'without a name'}`);
    if (typeof value === 'symbol') throw refuse(String(value));
    if (typeof value !== 'object' || value === null) return value;
    const known = copies.get(value);
    if (known) return known as V;
    const remember = <C>(copy: C): C => {
      copies.set(value, copy);
      return copy;
    };
    const move = list.includes(value) ? moverOf(value) : undefined;
    return remember((move ?? copierOf(value))(value as never, clone, remember)) as V;
  }

  const copy = clone(root);
  const transferred = list.map(clone);
  // Buffers are copied like all others, so they stay as they were if anything above throws.
  for (const item of list) if (item instanceof ArrayBuffer) item.transfer(0);
  return { copy, transferred };
}

function refuse(what: string): DOMException {
  return new DOMException(`${what} can't be cloned`, 'DataCloneError');
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

function checkTransfer(item: object, index: number, list: object[]): void {
  const fail = (why: string): DOMException => new DOMException(`item ${index} of transfer ${why}`, 'DataCloneError');
  if (list.indexOf(item) !== index) throw fail('is in the list twice');
  if (item instanceof ArrayBuffer) {
    if (item.detached) throw fail('is a detached ArrayBuffer');
  } else if (!moverOf(item)) {
    throw fail(`has the type ${tagOf(item)}, which can't be transferred`);
  }
}

function moverOf(value: object): ((value: never) => object) | undefined {
  for (let type = Object.getPrototypeOf(value); type; type = Object.getPrototypeOf(type)) {
    if (movers.has(type)) return movers.get(type);
  }
  return undefined;
}

function copierOf(value: object): Copier<never> {
  if (Array.isArray(value)) return copyArray as unknown as Copier<never>;
  if (ArrayBuffer.isView(value)) return copyView as unknown as Copier<never>;
  for (let type = Object.getPrototypeOf(value); type && type !== Object.prototype; type = Object.getPrototypeOf(type)) {
    const copier = copiers.get(type);
    if (copier) return copier;
    if (interfaces.has(type) || opaque.has(type)) throw refuse(`an object of the type ${tagOf(value)}`);
  }
  return copyObject as unknown as Copier<never>;
}

/** Reports whether the copy of an object has only its properties. It throws for one that can't be cloned. */
export function hasOnlyProperties(value: object): boolean {
  return copierOf(value) === (copyObject as unknown);
}

/** The language's objects whose state can't be read. */
const opaque = new Set<object>([
  ...[Promise, Symbol, WeakMap, WeakSet, WeakRef, FinalizationRegistry].map((type) => type.prototype),
  Object.getPrototypeOf(Object.getPrototypeOf([].values())),
]);

const copyObject: Copier<object> = (object, clone, remember) => copyProperties(object, remember({}), clone);
const copyArray: Copier<unknown[]> = (array, clone, remember) => copyProperties(array, remember(new Array(array.length)), clone);

function copyProperties<T extends object>(from: object, to: T, clone: Clone): T {
  for (const key of Object.keys(from)) {
    // A getter may have deleted a later property.
    if (!Object.hasOwn(from, key)) continue;
    const value = clone((from as Record<string, unknown>)[key]);
    // An assignment would call a setter of the prototype, such as that of __proto__.
    if (key in to) Object.defineProperty(to, key, { value, writable: true, enumerable: true, configurable: true });
    else (to as Record<string, unknown>)[key] = value;
  }
  return to;
}

type ViewClass = new (buffer: ArrayBufferLike, offset: number, length?: number) => ArrayBufferView;

const typedArray: Uint8Array = Object.getPrototypeOf(Uint8Array.prototype);
export const viewClasses = new Map<unknown, ViewClass>([[undefined, DataView]]);
for (const name of Object.getOwnPropertyNames(globalThis).filter((global) => /.Array$/.test(global))) {
  viewClasses.set(name, Reflect.get(globalThis, name));
}

const copyView: Copier<ArrayBufferView> = (view, clone) => {
  const buffer = clone(view.buffer);
  const name: unknown = Reflect.get(typedArray, Symbol.toStringTag, view);
  try {
    if (name === undefined) void view.byteLength;
    else typedArray.at.call(view, 0);
  } catch {
    throw refuse('a view outside of its buffer');
  }
  const length = name === undefined ? view.byteLength : (view as Uint8Array).length;
  return new (viewClasses.get(name) as ViewClass)(buffer, view.byteOffset, growsWithBuffer(view) ? undefined : length);
};

/** No property says whether a view has a fixed length, so this lets its buffer grow for a moment. */
function growsWithBuffer(view: ArrayBufferView): boolean {
  const { buffer, byteLength } = view;
  if (!(buffer instanceof ArrayBuffer) || !buffer.resizable) return false;
  const size = buffer.byteLength;
  if (size === buffer.maxByteLength) return view.byteOffset + byteLength === size;
  buffer.resize(Math.min(size + Float64Array.BYTES_PER_ELEMENT, buffer.maxByteLength));
  const grew = view.byteLength !== byteLength;
  buffer.resize(size);
  return grew;
}

cloneable(ArrayBuffer, (buffer) => {
  if (buffer.detached) throw refuse('a detached ArrayBuffer');
  const copy = new ArrayBuffer(buffer.byteLength, buffer.resizable ? { maxByteLength: buffer.maxByteLength } : undefined);
  new Uint8Array(copy).set(new Uint8Array(buffer));
  return copy;
});
cloneable(SharedArrayBuffer, (buffer) => buffer);

for (const type of [Boolean, Number, String, BigInt]) {
  cloneable<object>(type, (boxed) => Object((type.prototype as object).valueOf.call(boxed)));
}
cloneable(Date, (date) => new Date(date));
cloneable(RegExp, (pattern) => new RegExp(pattern.source, pattern.flags));

cloneable<Map<unknown, unknown>>(Map, (map, clone, remember) => {
  const copy = remember(new Map());
  for (const [key, value] of [...Map.prototype.entries.call(map)]) copy.set(clone(key), clone(value));
  return copy;
});

cloneable<Set<unknown>>(Set, (set, clone, remember) => {
  const copy = remember(new Set());
  for (const value of [...Set.prototype.values.call(set)]) copy.add(clone(value));
  return copy;
});

const errorClasses = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

function hide(error: Error, key: string, value: unknown): void {
  Object.defineProperty(error, key, { value, writable: true, configurable: true });
}

cloneable(Error, (error, clone, remember) => {
  const { name } = error;
  const copy = remember(new (errorClasses.find((type) => type.name === name) ?? Error)());
  const message = Object.getOwnPropertyDescriptor(error, 'message');
  if (message && 'value' in message) hide(copy, 'message', `${message.value}`);
  if (Object.hasOwn(error, 'cause')) hide(copy, 'cause', clone(error.cause));
  hide(copy, 'stack', typeof error.stack === 'string' ? error.stack : undefined);
  return copy;
});

cloneable(DOMException, (error) => {
  const copy = new DOMException(error.message, error.name);
  hide(copy, 'stack', error.stack);
  return copy;
});

expose({ structuredClone });
