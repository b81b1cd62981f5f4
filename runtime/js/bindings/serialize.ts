// The content type v8 of messages: what structuredClone copies, as JSON. Strings, booleans, null and
// most numbers are themselves. Anything else is an array of its type's name and its content. An
// object that has been seen is ["ref", N], where N counts the objects in the order of the text.
//
// The outermost array may have a list of additions as its third element.

import { bytesOf } from '../core/idl';

const views: Record<string, new (buffer: ArrayBuffer) => object> = {
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float16Array: Reflect.get(globalThis, 'Float16Array'),
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
  DataView,
};
const errors: Record<string, ErrorConstructor> = { EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };

const boxes = [Boolean, Number, String, BigInt];

/** The named members of an array or an error, and the holes of an array. */
type Addition = [ref: number, members: [name: string, value: unknown, enumerable: boolean][], holes: number[]];

/** Reports whether a value is itself in the text. */
export function isLiteral(value: unknown): boolean {
  if (typeof value === 'number') return value - value === 0 && (value !== 0 || 1 / value > 0);
  return typeof value === 'string' || typeof value === 'boolean' || value === null;
}

// The loops for arrays and objects use no iterators, which take the engine several times as long.

function encodeElements(array: unknown[], encode: (value: unknown) => unknown): unknown[] {
  const all = [];
  for (let n = 0; n < array.length; n++) all[n] = encode(array[n]);
  return ['Array', all];
}

/** Reports whether an array may have holes or named members. Object.keys would make a string of each index. */
function isIrregular(array: unknown[]): boolean {
  try {
    return Object.values(array).length !== array.length || array.includes(undefined);
  } catch {
    return true; // a getter has thrown, and will be called again
  }
}

function encodeAddition(value: unknown[] | Error, seen: Map<unknown, number>, encode: (value: unknown) => unknown): Addition {
  const ref = seen.get(value)!;
  if (!Array.isArray(value)) {
    const all = Object.getOwnPropertyDescriptors<object>(value);
    const names = Object.keys(all).filter((name) => name !== 'stack' && name !== 'message' && !all[name].get);
    return [ref, encodeDetails(value, names, seen, encode), []];
  }
  const holes = [];
  for (let n = 0; n < value.length; n++) if (!(n in value)) holes.push(n);
  const names = Object.keys(value).slice(value.length - holes.length);
  return [ref, encodeDetails(value, names, seen, encode), holes];
}

/** Leaves out the members that can't be read or cloned, as their owner matters more. */
function encodeDetails(
  owner: object,
  names: string[],
  seen: Map<unknown, number>,
  encode: (value: unknown) => unknown,
): Addition[1] {
  const members: Addition[1] = [];
  for (const name of names) {
    const count = seen.size;
    try {
      members.push([name, encode(Reflect.get(owner, name)), Object.prototype.propertyIsEnumerable.call(owner, name)]);
    } catch (failure) {
      if (failure === null || (failure as Error)?.name === 'InternalError') throw failure; // the engine is out of memory
      for (const [part, ref] of seen) if (ref >= count) seen.delete(part);
    }
  }
  return members;
}

function decodeAddition(owner: object, [, members, holes]: Addition, decode: (value: unknown) => unknown): void {
  for (const hole of holes) Reflect.deleteProperty(owner, hole);
  for (const [name, member, enumerable] of members)
    Object.defineProperty(owner, name, { value: decode(member), writable: true, enumerable, configurable: true });
}

function encodeMembers(object: object, encode: (value: unknown) => unknown): unknown[] {
  const all = Object.entries(object);
  for (let n = 0; n < all.length; n++) all[n]![1] = encode(all[n]![1]);
  return ['Object', all];
}

/** special may return the array for an object. Durable Objects store this format, so it can only grow. */
export function serialize(root: unknown, special?: (value: object) => unknown[] | undefined): string {
  if (isLiteral(root)) return JSON.stringify(root);
  const seen = new Map<unknown, number>();
  const incomplete: (unknown[] | Error)[] = [];
  const encode = (value: unknown): unknown => {
    if (isLiteral(value)) return value;
    if (value === undefined) return ['undefined'];
    if (typeof value === 'bigint') return ['bigint', `${value}`];
    if (typeof value === 'number') return ['number', value === 0 ? '-0' : `${value}`];
    if (seen.has(value)) return ['ref', seen.get(value)];
    seen.set(value, seen.size);
    if (Array.isArray(value)) {
      if (isIrregular(value)) incomplete.push(value);
      return encodeElements(value, encode);
    }
    if (Object.getPrototypeOf(value) === Object.prototype) return encodeMembers(value!, encode);
    const own = special?.(value!);
    if (own) return own;
    if (value instanceof Set) return ['Set', Array.from(value, encode)];
    if (value instanceof Map) return ['Map', Array.from(value, (pair) => pair.map(encode))];
    if (value instanceof Date) return ['Date', encode(value.getTime())];
    if (value instanceof RegExp) return ['RegExp', [value.source, value.flags]];
    if (value instanceof Error) {
      incomplete.push(value);
      return ['Error', [value.name, value.message, value.stack, ...(value instanceof DOMException ? [true] : [])]];
    }
    const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
    if (type === 'ArrayBuffer' || Object.hasOwn(views, type)) return [type, bytesOf(type, value).toBase64()];
    if (type === 'Object') return encodeMembers(value!, encode);
    if (boxes.some((box) => value instanceof box)) return ['Boxed', encode(value!.valueOf())];
    throw new DOMException(`a message or a key can't contain a value of type ${type}`, 'DataCloneError');
  };
  const encoded = encode(root) as [string, unknown, Addition[]?];
  // The list grows while its members are encoded.
  for (let n = 0; n < incomplete.length; n++) {
    if (!seen.has(incomplete[n])) continue;
    const addition = encodeAddition(incomplete[n], seen, encode);
    if (addition[1].length + addition[2].length === 0) continue;
    encoded[2] ??= [];
    encoded[2].push(addition);
  }
  return JSON.stringify(encoded);
}

/** special is asked for the types that are unknown here. */
export function deserialize(text: string, special?: (type: string, content: unknown) => unknown): unknown {
  if (text[0] !== '[') return JSON.parse(text);
  const seen: unknown[] = [];
  const note = <T>(value: T): T => {
    seen.push(value);
    return value;
  };
  const decode = (encoded: unknown): unknown => {
    if (!Array.isArray(encoded)) return encoded;
    const type = encoded[0];
    const content = encoded[1];
    switch (type) {
      case 'undefined':
        return undefined;
      case 'bigint':
        return BigInt(content);
      case 'number':
        return Number(content);
      case 'ref':
        return seen[content];
      case 'Date':
        return note(new Date(decode(content) as number));
      case 'RegExp':
        return note(new RegExp(content[0], content[1]));
      case 'Boxed':
        return note(Object(decode(content)));
      case 'Error': {
        const error = content[3] ? new DOMException(content[1], content[0]) : new (errors[content[0]] ?? Error)(content[1]);
        return Object.defineProperty(note(error), 'stack', { value: content[2] });
      }
      case 'ArrayBuffer':
        return note(Uint8Array.fromBase64(content).buffer);
      case 'Array':
        note(content);
        for (let n = 0; n < content.length; n++) content[n] = decode(content[n]);
        return content;
      case 'Set': {
        const set = note(new Set());
        for (const element of content) set.add(decode(element));
        return set;
      }
      case 'Map': {
        const map = note(new Map());
        for (const [key, member] of content) map.set(decode(key), decode(member));
        return map;
      }
      case 'Object': {
        const object = note<Record<string, unknown>>({});
        for (let n = 0; n < content.length; n++) {
          const key = content[n][0];
          if (key in object) Object.defineProperty(object, key, { writable: true, enumerable: true, configurable: true });
          object[key] = decode(content[n][1]);
        }
        return object;
      }
    }
    const own = special?.(type, content);
    if (own) return note(own);
    const view = views[type];
    if (!view)
      throw new TypeError(`the message contains a value of type ${type}, which this node doesn't know: upgrade the node`);
    return note(new view(Uint8Array.fromBase64(content).buffer));
  };
  const whole = JSON.parse(text);
  const root = decode(whole);
  if (whole[2]) for (const addition of whole[2]) decodeAddition(seen[addition[0]] as object, addition, decode);
  return root;
}
