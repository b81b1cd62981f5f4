// Shows any value as text, in the form that Node.js uses.

import { splitAt } from '../core/lastmatch';
import { host } from '../core/host';
import { interfaces } from '../core/idl';
import { isA } from '../core/realms';
import { colors as colorCodes, count, fitLine, inColumns, type Options, paint, quote, type Style, styles } from './layout';

const custom: unique symbol = Symbol.for('nodejs.util.inspect.custom');

const defaultOptions: Options = {
  depth: 2,
  colors: false,
  showHidden: false,
  breakLength: 80,
  compact: 3,
  sorted: false,
  maxArrayLength: 100,
  maxStringLength: 10000,
  customInspect: true,
  getters: false,
};

/** The second form is the old one of Node.js: showHidden, depth and colors. */
export function inspect(value: unknown, options?: Partial<Options> | boolean, depth?: number | null, colors?: boolean): string {
  const given = typeof options === 'object' ? options : { showHidden: !!options, colors: !!colors, depth };
  const all = { ...inspect.defaultOptions, ...given };
  if (all.depth === undefined) all.depth = inspect.defaultOptions.depth;
  return new Inspector(all).show(value, 0);
}
inspect.colors = colorCodes;
inspect.styles = styles;
inspect.custom = custom;
inspect.defaultOptions = defaultOptions;

type Key = string | symbol;

/** How an object looks, before its properties are added. */
interface Shape {
  /** What stands before the braces. */
  head: string;
  /** The head is all that an object without properties shows. */
  bare?: Style | true;
  /** It has brackets, and its entries may stand in columns. */
  list?: ArrayLike<unknown>;
  entries?: () => string[];
  keys?: Key[];
}

class Inspector {
  readonly #options: Options;
  /** The objects that contain the current one. */
  readonly #parents: object[] = [];
  /** The objects that contain themselves. */
  readonly #circular: object[] = [];
  #indent = 0;
  /** The level of the object that was opened last. */
  #lastLevel = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  show(value: unknown, level: number): string {
    if (typeof value === 'string') return this.#string(value);
    if (value === null) return this.#paint('null', 'null');
    if (typeof value !== 'object' && typeof value !== 'function') return this.#paint(primitive(value), typeof value as Style);
    const own = this.#options.customInspect ? this.#custom(value, level) : undefined;
    if (own !== undefined) return own;
    if (this.#parents.includes(value)) {
      if (!this.#circular.includes(value)) this.#circular.push(value);
      return this.#paint(`[Circular *${this.#circular.indexOf(value) + 1}]`, 'special');
    }
    return this.#object(value, level);
  }

  #paint(text: string, style: Style): string {
    return this.#options.colors ? paint(text, style) : text;
  }

  #newline(): string {
    return `\n${' '.repeat(this.#indent)}`;
  }

  #string(whole: string): string {
    const { breakLength, maxStringLength } = this.#options;
    const text = whole.slice(0, maxStringLength ?? Infinity);
    const rest = text === whole ? '' : `... ${count(whole.length - text.length, 'more character')}`;
    const long = text.length > 16 && text.length > breakLength - this.#indent - 4 && text.includes('\n');
    const lines = long ? splitAt(text, /(?<=\n)/) : [text];
    return lines.map((line) => this.#paint(quote(line), 'string')).join(` +${this.#newline()}  `) + rest;
  }

  #custom(value: object, level: number): string | undefined {
    const method = (value as { [custom]?: unknown })[custom];
    if (typeof method !== 'function' || method === inspect || isPrototype(value)) return undefined;
    const depth = this.#options.depth === null ? null : this.#options.depth - level;
    const stylize = (text: string, style: Style): string => this.#paint(text, style);
    const result: unknown = method.call(value, depth, { ...this.#options, depth, stylize }, inspect);
    if (result === value) return undefined;
    return typeof result === 'string' ? result.replaceAll('\n', this.#newline()) : this.show(result, level);
  }

  #object(value: object, level: number): string {
    const { depth, sorted } = this.#options;
    const shape = this.#shape(value, level + 1);
    const keys = shape.keys ?? this.#keys(value);
    const head = typeof shape.bare === 'string' ? this.#paint(shape.head, shape.bare) : shape.head;
    const [open, close] = shape.list ? '[]' : '{}';
    const start = head === '' ? `${open}` : `${head} ${open}`;
    if (keys.length === 0 && !shape.entries) return shape.bare ? head : start + close;
    if (depth !== null && level > depth) {
      const name = nameOf(value);
      if (isA(value, Error)) return `[${headOf(value)}]`;
      return this.#paint(name.startsWith('[') ? name : `[${name}]`, 'special');
    }

    this.#parents.push(value);
    this.#lastLevel = level;
    this.#indent += 2;
    const items = shape.entries?.() ?? [];
    const properties = keys.map((key) => `${this.#key(value, key)}: ${this.#property(value, key, level + 1)}`);
    this.#indent -= 2;
    this.#parents.pop();

    const compare = typeof sorted === 'function' ? sorted : undefined;
    const entries = items.concat(sorted ? properties.sort(compare) : properties);
    if (sorted && !shape.list) entries.sort(compare);
    const reference = this.#circular.indexOf(value) + 1;
    const mark = reference > 0 ? `${this.#paint(`<ref *${reference}>`, 'special')} ` : '';
    return `${mark}${start}${this.#arrange(entries, mark + start, shape, level)}${close}`;
  }

  /** Returns what stands between the braces. */
  #arrange(entries: string[], start: string, { list }: Shape, level: number): string {
    const { breakLength, compact, maxArrayLength } = this.#options;
    const levels = compact === true ? Infinity : Number(compact);
    let rows = entries;
    if (list && entries.length > 6 && levels > 0 && compact !== true) {
      const shown = entries.slice(0, list.length > (maxArrayLength ?? Infinity) ? -1 : undefined);
      const numbers = entries.every((_, i) => typeof list[i] === 'number' || typeof list[i] === 'bigint');
      rows = inColumns(shown, breakLength - this.#indent, Math.min(levels * 4, 15), numbers).concat(entries.slice(shown.length));
    }
    const oneLine = rows.length === entries.length && this.#lastLevel - level < levels && !start.includes('\n');
    if (oneLine && fitLine(rows, this.#indent + start.length, breakLength)) return ` ${rows.join(', ')} `;
    const newline = this.#newline();
    return `${newline}  ${rows.join(`,${newline}  `)}${newline}`;
  }

  #keys(value: object): Key[] {
    if (this.#options.showHidden) return Reflect.ownKeys(value);
    const symbols = Object.getOwnPropertySymbols(value).filter((key) => isEnumerable(value, key));
    return [...Object.keys(value), ...symbols];
  }

  #key(owner: object, key: Key): string {
    const text = typeof key === 'symbol' ? this.#paint(key.toString(), 'symbol') : key;
    if (Object.hasOwn(owner, key) && !isEnumerable(owner, key)) return `[${text}]`;
    if (key === '__proto__') return "['__proto__']";
    return typeof key === 'symbol' || /^[a-zA-Z_]\w*$/.test(key) ? text : this.#paint(quote(key), 'string');
  }

  /** Getters of scripts may have effects, so only those of our own classes are called unasked. */
  #property(owner: object, key: Key, level: number): string {
    const own = Object.getOwnPropertyDescriptor(owner, key);
    if (own && 'value' in own) return this.show(own.value, level);
    const read = (): string => {
      let value: unknown;
      try {
        value = Reflect.get(owner, key);
      } catch (error) {
        return `<Inspection threw (${error instanceof Error ? error.message : String(error)})>`;
      }
      return this.show(value, level);
    };
    if (!own) return read();
    const label = own.get ? (own.set ? 'Getter/Setter' : 'Getter') : 'Setter';
    const { getters } = this.#options;
    const wanted = own.get && (getters === true || getters === (own.set ? 'set' : 'get'));
    return wanted ? `[${label}: ${read()}]` : this.#paint(`[${label}]`, 'special');
  }

  /** level is that of the entries. */
  #shape(value: object, level: number): Shape {
    const name = nameOf(value);
    if (typeof value === 'function') return { head: functionHead(value), bare: 'special' };
    if (Array.isArray(value)) return this.#array(value, name === 'Array' ? '' : `${name}(${value.length})`, level);
    if (name === 'Object' || isPrototype(value)) return { head: name === 'Object' ? '' : name };
    if (isA(value, Error)) return this.#error(value);
    if (ArrayBuffer.isView(value) && !(value instanceof DataView)) {
      const list = value as Uint8Array;
      const entries = (): string[] => this.#limited(list, list.length, (item) => this.show(item, level));
      return { head: `${name}(${list.length})`, list, entries: list.length > 0 ? entries : undefined, keys: [] };
    }
    try {
      return this.#builtIn(value, name, level) ?? this.#platform(value, name, level) ?? { head: name };
    } catch {
      return { head: name }; // the object has the prototype of a class, but is no instance of it
    }
  }

  #builtIn(value: object, name: string, level: number): Shape | undefined {
    if (isA(value, Map) || isA(value, Set)) {
      const { size } = value;
      const one = (item: unknown): string => (isA(value, Map) ? this.#pair(item, level) : this.show(item, level));
      return { head: `${name}(${size})`, entries: size > 0 ? () => this.#limited<unknown>(value, size, one) : undefined };
    }
    if (value instanceof Date) {
      const text = Number.isNaN(value.getTime()) ? 'Invalid Date' : value.toISOString();
      return { head: name === 'Date' ? text : `${name} ${text}`, bare: 'date' };
    }
    if (isA(value, RegExp)) return { head: RegExp.prototype.toString.call(value), bare: 'regexp' };
    if (value instanceof ArrayBuffer || value instanceof SharedArrayBuffer) {
      const entries = [this.#contents(value), `[byteLength]: ${this.show(value.byteLength, level)}`];
      return { head: name, entries: () => entries };
    }
    if (value instanceof DataView) return { head: name, keys: ['byteLength', 'byteOffset', 'buffer'] };
    if (value instanceof WeakMap || value instanceof WeakSet) return { head: name, entries: () => ['<items unknown>'] };
    if (value instanceof WeakRef) return { head: name, entries: () => [this.show(value.deref(), level)] };
    if (value instanceof Promise) return { head: name, entries: () => ['<state unknown>'] };
    const box = [Number, String, Boolean, BigInt, Symbol].find((type) => value instanceof type);
    if (!box) return undefined;
    const inner: unknown = (box.prototype as object).valueOf.call(value);
    const keys = this.#keys(value).slice(typeof inner === 'string' ? inner.length : 0);
    return {
      head: `[${box.name}: ${typeof inner === 'string' ? quote(inner) : primitive(inner)}]`,
      bare: typeof inner as Style,
      keys,
    };
  }

  /** The classes of the Web APIs have private state, which their getters or their entries show. */
  #platform(value: object, name: string, level: number): Shape | undefined {
    const keys = new Set<Key>();
    let found = false;
    for (let type = Object.getPrototypeOf(value); type; type = Object.getPrototypeOf(type)) {
      if (!interfaces.has(type)) continue;
      found = true;
      if (Object.hasOwn(type, Symbol.iterator) && Object.hasOwn(type, 'entries')) {
        const pairs = [...(value as Iterable<unknown>)];
        const entries = (): string[] => this.#limited(pairs, pairs.length, (pair) => this.#pair(pair, level));
        return { head: name, entries: pairs.length > 0 ? entries : undefined };
      }
      for (const key of Object.keys(type)) {
        if (Object.getOwnPropertyDescriptor(type, key)?.get && !/^on[a-z]+$/.test(key)) keys.add(key);
      }
    }
    return found ? { head: name, keys: [...new Set([...keys, ...this.#keys(value)])] } : undefined;
  }

  #pair(pair: unknown, level: number): string {
    const [key, value] = pair as unknown[];
    return `${this.show(key, level)} => ${this.show(value, level)}`;
  }

  #limited<T>(items: Iterable<T>, size: number, show: (item: T) => string): string[] {
    const entries: string[] = [];
    for (const item of items) {
      if (entries.length >= (this.#options.maxArrayLength ?? Infinity)) {
        return [...entries, `... ${count(size - entries.length, 'more item')}`];
      }
      entries.push(show(item));
    }
    return entries;
  }

  #contents(buffer: ArrayBufferLike): string {
    if (buffer instanceof ArrayBuffer && buffer.detached) return '(detached)';
    const bytes = new Uint8Array(buffer, 0, Math.min(buffer.byteLength, this.#options.maxArrayLength ?? Infinity));
    const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const rest = buffer.byteLength - bytes.length;
    return `${this.#paint('[Uint8Contents]', 'special')}: <${hex}${rest > 0 ? ` ... ${count(rest, 'more byte')}` : ''}>`;
  }

  #array(list: unknown[], head: string, level: number): Shape {
    const own = this.#keys(list);
    // Indexes come before all other keys.
    const indexes = own.findLastIndex((key) => typeof key === 'string' && `${Number(key) >>> 0}` === key) + 1;
    const entries = (): string[] => {
      const shown: string[] = [];
      let next = 0;
      for (let i = 0; next < list.length && shown.length < (this.#options.maxArrayLength ?? Infinity); ) {
        const index = i < indexes ? Number(own[i]) : list.length;
        if (index > next) shown.push(this.#paint(`<${count(index - next, 'empty item')}>`, 'undefined'));
        else shown.push(this.#property(list, own[i++] as Key, level));
        next = Math.max(index, next + 1);
      }
      return next < list.length ? [...shown, `... ${count(list.length - next, 'more item')}`] : shown;
    };
    return { head, list, entries: list.length > 0 ? entries : undefined, keys: own.slice(indexes) };
  }

  #error(error: Error): Shape {
    const head = headOf(error);
    const stack = typeof error.stack === 'string' ? host.mapStack(error.stack).trimEnd() : '';
    const text = stack === '' ? `[${head}]` : /^\s+at /.test(stack) ? `${head}\n${stack}` : stack;
    const repeats = (key: Key): boolean =>
      key === 'stack' || ((key === 'name' || key === 'message') && text.includes(error[key]));
    const hidden = ['cause', 'errors'].filter((key) => Object.hasOwn(error, key));
    const keys = [...new Set([...this.#keys(error), ...hidden])].filter((key) => !repeats(key));
    return { head: text.replaceAll('\n', this.#newline()), bare: true, keys };
  }
}

function primitive(value: unknown): string {
  return Object.is(value, -0) ? '-0' : typeof value === 'bigint' ? `${value}n` : String(value);
}

function isEnumerable(owner: object, key: Key): boolean {
  return Object.prototype.propertyIsEnumerable.call(owner, key);
}

function constructorOf(prototype: object): { name: unknown; prototype: unknown } | undefined {
  const type = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value;
  return typeof type === 'function' ? type : undefined;
}

function isPrototype(value: object): boolean {
  return constructorOf(value)?.prototype === value;
}

/** Returns the name of an object's class, and its tag if that differs. */
function nameOf(value: object): string {
  let name = '';
  for (let type = Object.getPrototypeOf(value); type && name === ''; type = Object.getPrototypeOf(type)) {
    name = String(constructorOf(type)?.name ?? '');
  }
  name ||= `[${Array.isArray(value) ? 'Array' : 'Object'}: null prototype]`;
  const tag = (value as { [Symbol.toStringTag]?: unknown })[Symbol.toStringTag];
  return typeof tag === 'string' && tag !== '' && !name.includes(tag) ? `${name} [${tag}]` : name;
}

/** An error whose class has no name of its own is called after the class. */
function headOf(error: Error): string {
  const type = nameOf(error);
  const name = error.name === 'Error' && type.endsWith('Error') ? type : String(error.name);
  return error.message === '' ? name : `${name}: ${String(error.message)}`;
}

function functionHead(value: object): string {
  const name = String(Object.getOwnPropertyDescriptor(value, 'name')?.value ?? '');
  // Unlike the source text, which the engine may drop, this tells classes from other functions.
  if (Object.getOwnPropertyDescriptor(value, 'prototype')?.writable === false && !isNative(value)) {
    const parent = Object.getPrototypeOf(value)?.name;
    return `[class ${name || '(anonymous)'}${parent ? ` extends ${parent}` : ''}]`;
  }
  return `[${nameOf(value)}${name === '' ? ' (anonymous)' : `: ${name}`}]`;
}

function isNative(value: object): boolean {
  return Function.prototype.toString.call(value).startsWith('function');
}
