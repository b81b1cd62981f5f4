// The structured clone of a value as bytes, for another guest. A message has the length of its JSON,
// that JSON, and the contents of its buffers. In the JSON, each array begins with a tag.

import { hasOnlyProperties, viewClasses } from '../clone';
import { utf8Decode, utf8Encode } from '../encoding';
import { MessagePort } from '../events';
import { Buffer } from '../node/buffer';
import { nodeError } from '../node/errors';

interface How {
  /** Any JSON that the receiver needs before it can restore the value. */
  head?: unknown;
  /** Those that move with the value. */
  ports?: object[];
  /** Buffers stay Buffers, and views take only their own bytes, as between processes. */
  keepsBuffers?: boolean;
}

const errors = [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
const boxes = [Boolean, Number, String, BigInt];
const typedArray = Object.getPrototypeOf(Uint8Array.prototype);

const refuse = (why: string): Error => new DOMException(why, 'DataCloneError');

export function serialize(root: unknown, { head = null, ports = [], keepsBuffers }: How = {}): Uint8Array[] {
  const numbers = new Map<object, number>();
  const buffers: Uint8Array[] = [];

  function encode(value: unknown): unknown {
    switch (typeof value) {
      case 'undefined':
        return ['undefined'];
      case 'bigint':
        return ['bigint', `${value}`];
      case 'number':
        return Object.is(value, -0) ? ['number', '-0'] : Number.isFinite(value) ? value : ['number', `${value}`];
      case 'function':
      case 'symbol':
        throw refuse(`${String(value).slice(0, 100)} could not be cloned.`);
      case 'object':
        if (value === null) return null;
        if (numbers.has(value)) return ['same', numbers.get(value)];
        numbers.set(value, numbers.size);
        return encodeObject(value);
      default:
        return value;
    }
  }

  function withProperties(start: unknown[], object: object): unknown[] {
    for (const key of Object.keys(object)) start.push(key, encode((object as Record<string, unknown>)[key]));
    return start;
  }

  function encodeObject(value: object): unknown[] {
    if (Array.isArray(value)) {
      const isDense = Object.keys(value).length === value.length && !value.includes(undefined);
      return isDense ? ['list', Array.from(value, encode)] : withProperties(['array', value.length], value);
    }
    if (value instanceof MessagePort) {
      if (ports.includes(value)) return ['port', ports.indexOf(value)];
      const message = 'Object that needs transfer was found in message but not listed in transferList';
      throw nodeError(TypeError, 'ERR_MISSING_TRANSFERABLE_IN_TRANSFER_LIST', message);
    }
    if (hasOnlyProperties(value)) return withProperties(['object'], value);
    if (ArrayBuffer.isView(value)) return encodeView(value);
    if (value instanceof SharedArrayBuffer)
      throw refuse('wasmatrix lacks shared memory, so a SharedArrayBuffer stays in its thread; send an ArrayBuffer instead');
    if (value instanceof ArrayBuffer) {
      if (value.detached) throw refuse('An ArrayBuffer is detached and could not be cloned.');
      buffers.push(new Uint8Array(value));
      return ['bytes', value.byteLength];
    }
    if (value instanceof Date) return ['date', encode(value.getTime())];
    if (value instanceof RegExp) return ['regexp', value.source, value.flags];
    if (value instanceof Map) return ['map', [...value].flat().map(encode)];
    if (value instanceof Set) return ['set', Array.from(value, encode)];
    if (value instanceof Error) {
      const { name, message, stack } = value;
      const kind = value instanceof DOMException ? 'exception' : 'error';
      return [kind, `${name}`, `${message}`, `${stack}`, ...(Object.hasOwn(value, 'cause') ? [encode(value.cause)] : [])];
    }
    if (boxes.some((type) => value instanceof type)) return ['box', encode(value.valueOf())];
    throw refuse(
      `wasmatrix can't send ${Object.prototype.toString.call(value)} to another thread or process; send its data instead`,
    );
  }

  function encodeView(view: ArrayBufferView): unknown[] {
    const { buffer, byteOffset, byteLength } = view;
    const type = keepsBuffers && Buffer.isBuffer(view) ? 'Buffer' : Reflect.get(typedArray, Symbol.toStringTag, view);
    const length = type ? (view as Uint8Array).length : byteLength;
    if (!keepsBuffers) return ['view', type, encode(buffer), byteOffset, length];
    return ['view', type, encode(new Uint8Array(buffer, byteOffset, byteLength).slice().buffer), 0, length];
  }

  const text = utf8Encode(JSON.stringify([head, encode(root)]));
  return [new Uint8Array(Uint32Array.of(text.length).buffer), text, ...buffers];
}

function define(object: object, key: string, value: unknown, enumerable: boolean): void {
  Object.defineProperty(object, key, { value, enumerable, writable: true, configurable: true });
}

/** portsFor gets the head, and returns the ports that have moved with the value. */
export function deserialize<H>(
  bytes: Uint8Array,
  portsFor?: (head: H) => MessagePort[],
): { head: H; value: unknown; ports: MessagePort[] } {
  let at = 4 + new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
  const [head, root] = JSON.parse(utf8Decode(bytes.subarray(4, at)));
  const ports = portsFor?.(head) ?? [];
  const objects: unknown[] = [];

  function withProperties(object: object, list: unknown[], from: number): object {
    for (let n = from; n < list.length; n += 2) {
      const [key, value] = [list[n] as string, decode(list[n + 1])];
      if (key in object)
        define(object, key, value, true); // an assignment would call a setter of the prototype
      else (object as Record<string, unknown>)[key] = value;
    }
    return object;
  }

  function decode(encoded: unknown): unknown {
    if (!Array.isArray(encoded)) return encoded;
    const [tag, first, second, third] = encoded;
    if (tag === 'undefined') return undefined;
    if (tag === 'bigint') return BigInt(first);
    if (tag === 'number') return Number(first);
    if (tag === 'same') return objects[first];
    const number = objects.push(undefined) - 1;
    const keep = <T>(object: T): T => {
      objects[number] = object;
      return object;
    };
    switch (tag) {
      case 'object':
        return withProperties(keep({}), encoded, 1);
      case 'array':
        return withProperties(keep(new Array(first)), encoded, 2);
      case 'list':
        keep(first);
        for (let n = 0; n < first.length; n++) first[n] = decode(first[n]);
        return first;
      case 'bytes':
        at += first;
        return keep(bytes.slice(at - first, at).buffer);
      case 'view': {
        const buffer = decode(second) as ArrayBuffer;
        return keep(
          first === 'Buffer' ? Buffer.from(buffer) : new (viewClasses.get(first ?? undefined)!)(buffer, third, encoded[4]),
        );
      }
      case 'date':
        return keep(new Date(decode(first) as number));
      case 'regexp':
        return keep(new RegExp(first, second));
      case 'map': {
        const map = keep(new Map());
        for (let n = 0; n < first.length; n += 2) map.set(decode(first[n]), decode(first[n + 1]));
        return map;
      }
      case 'set': {
        const set = keep(new Set());
        for (const element of first) set.add(decode(element));
        return set;
      }
      case 'box':
        return keep(Object(decode(first)));
      case 'port':
        return keep(ports[first]);
      default: {
        const type = errors.find(({ name }) => name === first) ?? Error;
        const error = keep(tag === 'exception' ? new DOMException(second, first) : new type(second));
        define(error, 'stack', third, false);
        if (encoded.length > 4) define(error, 'cause', decode(encoded[4]), false);
        return error;
      }
    }
  }

  return { head, value: decode(root), ports };
}
