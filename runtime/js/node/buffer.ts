// Buffer. Each one has memory of its own: there is no pool, and no memory that was not cleared.

import { host } from '../core/host';
import { numberMethods } from './buffer_numbers';
import { decode, encode, encodingOf, incompleteUTF8, isEncoding } from './encodings';
import { checkInteger, checkString, invalidType, invalidValue, nodeError, outOfRange } from './errors';

declare module '../core/host' {
  interface Host {
    nodeCompare(a: Uint8Array, b: Uint8Array): number;
    nodeIndex(bytes: Uint8Array, part: Uint8Array): number;
    nodeLastIndex(bytes: Uint8Array, part: Uint8Array): number;
    nodeIsUTF8(bytes: Uint8Array): boolean;
  }
}

export const maxLength = 2 ** 31 - 1;
export const shown = { bytes: 50 };
/** The engine finds the properties of a Buffer only together with all of its indexes. */
const mostBytesWithKeys = 1024;

function checkBytes(name: string, value: unknown): asserts value is Uint8Array {
  if (!(value instanceof Uint8Array)) throw invalidType(name, 'an instance of Buffer or Uint8Array', value);
}

/** Returns a part of some bytes. Its ends must be in order, but may lie beyond them. */
function part(bytes: Uint8Array, name: string, start: unknown = 0, end: unknown = bytes.length): Uint8Array {
  checkInteger(`${name}Start`, start, 0, maxLength);
  checkInteger(`${name}End`, end, 0, bytes.length);
  return bytes.subarray(start, end);
}

class Bytes extends Uint8Array<ArrayBufferLike> {
  get parent(): ArrayBufferLike | undefined {
    return this instanceof Bytes ? this.buffer : undefined;
  }

  get offset(): number | undefined {
    return this instanceof Bytes ? this.byteOffset : undefined;
  }

  override toString(encoding?: unknown, start?: number, end?: number): string {
    if (start === undefined && end === undefined) return decode(this, encoding);
    return decode(this.subarray(Math.max(start ?? 0, 0), end === undefined ? end : Math.max(end, 0)), encoding);
  }

  override toLocaleString(): string {
    return decode(this);
  }

  toJSON(): { type: 'Buffer'; data: number[] } {
    return { type: 'Buffer', data: Array.from(this) };
  }

  inspect(_depth?: number, options?: object, show?: (value: unknown, options?: object) => string): string {
    const more = this.length - shown.bytes;
    const digits = this.subarray(0, shown.bytes)
      .toHex()
      .replace(/..(?!$)/g, '$& ');
    const content = more > 0 ? `${digits} ... ${more} more byte${more > 1 ? 's' : ''}` : digits;
    const keys = show && this.length <= mostBytesWithKeys ? Object.keys(this).slice(this.length) : [];
    const properties = keys.map((key) => `${key}: ${show!(Reflect.get(this, key), options)}`);
    return `<${this instanceof Bytes ? 'Buffer' : 'Uint8Array'} ${[content, ...properties].filter(Boolean).join(', ')}>`;
  }

  /** Unlike that of other arrays, the result shares the memory. */
  override slice(start?: number, end?: number): Bytes & Uint8Array<ArrayBuffer> {
    return this.subarray(start, end) as Bytes & Uint8Array<ArrayBuffer>;
  }

  equals(other: unknown): boolean {
    checkBytes('otherBuffer', other);
    return this.length === other.length && host.nodeCompare(this, other) === 0;
  }

  compare(target: unknown, targetStart?: number, targetEnd?: number, sourceStart?: number, sourceEnd?: number): number {
    checkBytes('target', target);
    return host.nodeCompare(part(this, 'source', sourceStart, sourceEnd), part(target, 'target', targetStart, targetEnd));
  }

  copy(view: unknown, targetStart = 0, sourceStart = 0, sourceEnd = this.length): number {
    const target = view instanceof Uint8Array || !ArrayBuffer.isView(view) ? view : wrap(view);
    checkBytes('target', target);
    if (targetStart < 0) throw outOfRange('targetStart', '>= 0', targetStart);
    if (sourceStart < 0 || sourceStart > this.length) throw outOfRange('sourceStart', `>= 0 && <= ${this.length}`, sourceStart);
    if (sourceEnd < 0) throw outOfRange('sourceEnd', '>= 0', sourceEnd);
    const [to, start] = [Math.trunc(targetStart) || 0, Math.trunc(sourceStart) || 0];
    if (to >= target.length) return 0;
    const copied = this.subarray(start, Math.min(sourceEnd, start + target.length - to));
    target.set(copied, to);
    return copied.length;
  }

  write(text: unknown, ...rest: unknown[]): number {
    checkString('string', text);
    const at = rest.findIndex((argument) => typeof argument === 'string');
    const encoding = encodingOf(at < 0 ? undefined : rest.splice(at)[0]);
    const [offset = 0, length = this.length] = rest;
    checkInteger('offset', offset, 0, this.length);
    checkInteger('length', length, 0, this.length);
    let bytes = encode(text, encoding);
    const room = Math.min(length, this.length - offset);
    if (bytes.length > room) {
      const cut = encoding === 'utf8' ? incompleteUTF8(bytes.subarray(0, room)) : encoding === 'utf16le' ? room % 2 : 0;
      bytes = bytes.subarray(0, room - cut);
    }
    this.set(bytes, offset);
    return bytes.length;
  }

  override fill(value: unknown, ...rest: unknown[]): this {
    const at = rest.findIndex((argument) => typeof argument === 'string');
    const encoding = at < 0 ? undefined : rest.splice(at)[0];
    const [start = 0, end = this.length] = rest;
    checkInteger('offset', start, 0, maxLength);
    checkInteger('end', end, 0, this.length);
    if (value === '' || (typeof value !== 'string' && !(value instanceof Uint8Array)))
      return super.fill(Number(value), start, end);
    const pattern = typeof value === 'string' ? encode(value, encoding) : value;
    if (pattern.length === 0) throw invalidValue('value', value);
    const filled = this.subarray(start, end);
    filled.set(pattern.subarray(0, filled.length));
    for (let done = pattern.length; done < filled.length; done *= 2) filled.copyWithin(done, 0, done);
    return this;
  }

  override indexOf(value: unknown, from?: unknown, encoding?: unknown): number {
    return firstIndex(this, value, from, encoding);
  }

  override lastIndexOf(value: unknown, from?: unknown, encoding?: unknown): number {
    const [wanted, unit] = needle(value, typeof from === 'string' ? from : encoding);
    let start = position(this, from, this.length);
    if (wanted.length === 0) return Math.min(Math.max(start, 0), this.length);
    while (start >= 0 && wanted.length >= unit) {
      const found = host.nodeLastIndex(this.subarray(0, start + wanted.length), wanted);
      if (found < 0 || found % unit === 0) return found;
      start = found - 1;
    }
    return -1;
  }

  override includes(value: unknown, from?: unknown, encoding?: unknown): boolean {
    return firstIndex(this, value, from, encoding) >= 0;
  }
}

function firstIndex(bytes: Uint8Array, value: unknown, from: unknown, encoding: unknown): number {
  const [wanted, unit] = needle(value, typeof from === 'string' ? from : encoding);
  let start = Math.min(Math.max(position(bytes, from, 0), 0), bytes.length);
  if (wanted.length === 0) return start;
  for (start -= start % unit; wanted.length >= unit; start++) {
    const found = host.nodeIndex(bytes.subarray(start), wanted);
    if (found < 0) break;
    start += found;
    if (start % unit === 0) return start;
  }
  return -1;
}

/** Returns the bytes to search for, and the size of the characters. A match can't begin within a character. */
function needle(value: unknown, encoding: unknown): [Uint8Array, number] {
  if (typeof value === 'number') return [Uint8Array.of(value), 1];
  const unit = isEncoding(encoding) && encodingOf(encoding) === 'utf16le' ? 2 : 1;
  if (typeof value === 'string') return [encode(value, encoding), unit];
  if (value instanceof Uint8Array) return [value, unit];
  throw invalidType('value', 'one of type number or string or an instance of Buffer or Uint8Array', value);
}

function position(bytes: Uint8Array, from: unknown, fallback: number): number {
  const n = typeof from === 'string' ? NaN : Math.trunc(Number(from));
  return Number.isNaN(n) ? fallback : n < 0 ? n + bytes.length : n;
}

/** Returns a Buffer with the same memory. */
export function wrap(bytes: ArrayBufferView): Buffer {
  return new Bytes(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const isMemory = (value: unknown): value is ArrayBufferLike => value instanceof ArrayBuffer || value instanceof SharedArrayBuffer;

function outOfBounds(name: string): Error {
  return nodeError(RangeError, 'ERR_BUFFER_OUT_OF_BOUNDS', `"${name}" is outside of buffer bounds`);
}

function from(value: unknown, encodingOrOffset?: unknown, length?: number): Buffer {
  if (typeof value === 'string') return wrap(encode(value, typeof encodingOrOffset === 'string' ? encodingOrOffset : undefined));
  if (isMemory(value)) {
    const offset = Number(encodingOrOffset) || 0;
    if (offset > value.byteLength) throw outOfBounds('offset');
    if (length !== undefined && length > value.byteLength - offset) throw outOfBounds('length');
    return new Bytes(value, offset, length === undefined ? length : Math.max(length, 0) || 0);
  }
  if (typeof value === 'object' && value !== null) {
    const object = value as { length?: unknown; type?: unknown; data?: unknown; [Symbol.toPrimitive]?(hint: string): unknown };
    const plain: unknown = object.valueOf?.() ?? value;
    if (plain !== value && (typeof plain === 'string' || typeof plain === 'object')) return from(plain, encodingOrOffset, length);
    if (typeof object.length === 'number') return new Bytes(value as ArrayBuffer);
    if (object.length !== undefined || isMemory(Reflect.get(value, 'buffer'))) return alloc(0);
    if (object.type === 'Buffer' && Array.isArray(object.data)) return from(object.data);
    const text = object[Symbol.toPrimitive]?.('string');
    if (typeof text === 'string') return from(text, encodingOrOffset);
  }
  throw invalidType('value', 'of type string or an instance of Buffer, ArrayBuffer, or Array or an Array-like Object', value);
}

function alloc(size: unknown, fill?: unknown, encoding?: unknown): Buffer {
  if (typeof size !== 'number') throw invalidType('size', 'number', size);
  if (!(size >= 0 && size <= maxLength)) throw outOfRange('size', `>= 0 && <= ${maxLength}`, size);
  const buffer = new Bytes(size as unknown as ArrayBuffer);
  return fill === undefined || size === 0 ? buffer : buffer.fill(fill, 0, buffer.length, encoding);
}

function concat(list: readonly Uint8Array[], length?: number): Buffer {
  if (!Array.isArray(list)) throw invalidType('list', 'an instance of Array', list);
  let total = 0;
  for (let n = 0; n < list.length; n++) {
    checkBytes(`list[${n}]`, list[n]);
    total += list[n].byteLength;
  }
  const joined = alloc(list.length === 0 ? 0 : (length ?? total));
  for (let n = 0, at = 0; n < list.length && at < joined.length; at += list[n++].byteLength) {
    joined.set(at + list[n].byteLength > joined.length ? list[n].subarray(0, joined.length - at) : list[n], at);
  }
  return joined;
}

export type Buffer = Bytes;

// Packages call it without new, and copy its enumerable properties.
export const Buffer = Object.assign(
  function Buffer(value: unknown, encodingOrOffset?: unknown, length?: number): Bytes {
    return typeof value === 'number' ? alloc(value) : from(value, encodingOrOffset, length);
  },
  {
    prototype: Bytes.prototype,
    poolSize: 8192,
    from,
    alloc,
    concat,
    isEncoding,
    of: (...bytes: number[]): Bytes => from(bytes),
    allocUnsafe: (size: unknown): Bytes => alloc(size),
    allocUnsafeSlow: (size: unknown): Bytes => alloc(size),
    isBuffer: (value: unknown): value is Bytes => value instanceof Bytes,

    byteLength(value: unknown, encoding?: unknown): number {
      if (ArrayBuffer.isView(value) || isMemory(value)) return value.byteLength;
      if (typeof value !== 'string') throw invalidType('string', 'of type string or an instance of Buffer or ArrayBuffer', value);
      return encode(value, isEncoding(encoding) ? encoding : undefined).length;
    },

    compare(a: unknown, b: unknown): number {
      checkBytes('buf1', a);
      checkBytes('buf2', b);
      return host.nodeCompare(a, b);
    },

    copyBytesFrom(view: Uint8Array, offset = 0, length = Infinity): Bytes {
      if (!ArrayBuffer.isView(view) || view instanceof DataView) throw invalidType('view', 'an instance of TypedArray', view);
      return from(wrap(view.subarray(offset, offset + length)));
    },
  },
);

Object.setPrototypeOf(Buffer, Uint8Array);
Object.defineProperty(Buffer, 'name', { value: 'Buffer' });
Object.defineProperty(Buffer, Symbol.species, { value: Bytes, configurable: true });
Object.defineProperty(Bytes.prototype, 'constructor', { value: Buffer });
Object.assign(Bytes.prototype, numberMethods());
Object.defineProperty(
  Bytes.prototype,
  Symbol.for('nodejs.util.inspect.custom'),
  Object.getOwnPropertyDescriptor(Bytes.prototype, 'inspect')!,
);

// These are not documented, but database drivers use them.
for (const encoding of ['utf8', 'ucs2', 'latin1', 'ascii', 'base64', 'base64url', 'hex']) {
  Object.assign(Bytes.prototype, {
    [`${encoding}Slice`](this: Bytes, start?: number, end?: number): string {
      return this.toString(encoding, start, end);
    },
    [`${encoding}Write`](this: Bytes, text: string, offset?: number, length?: number): number {
      return this.write(text, offset, length === undefined ? length : Math.min(length, this.length), encoding);
    },
  });
}
