// Deep comparisons, for assert and util.

import { host } from '../core/host';
import { bytesOf, isBufferSource } from '../core/idl';
import { isA } from '../core/realms';
import types from './types';

/** Reports whether two values have the same content. Without strict, it ignores prototypes and uses ==. */
export function isDeepEqual(left: unknown, right: unknown, strict: boolean): boolean {
  const open: [object, object][] = []; // the comparisons in progress, which a cycle leads back to

  function equal(a: unknown, b: unknown): boolean {
    if (Object.is(a, b)) return true;
    // biome-ignore lint/suspicious/noDoubleEquals: that is what the loose comparison means
    if (!isObject(a) || !isObject(b)) return !strict && !isObject(a) && !isObject(b) && a == b;
    if (open.some(([x, y]) => x === a && y === b)) return true;
    if (tagOf(a) !== tagOf(b) || (strict && Object.getPrototypeOf(a) !== Object.getPrototypeOf(b))) return false;
    open.push([a, b]);
    const same = sameContent(a, b) && (ArrayBuffer.isView(a) || sameProperties(a, b));
    open.pop();
    return same;
  }

  function sameContent(a: object, b: object): boolean {
    if (Array.isArray(a)) return a.length === (b as unknown[]).length;
    if (isBufferSource(a)) return host.nodeCompare(bytesOf('a', a), bytesOf('b', b)) === 0;
    if (a instanceof Date || types.isBoxedPrimitive(a)) return Object.is(a.valueOf(), b.valueOf());
    if (isA(a, RegExp)) return `${a}` === `${b}` && a.lastIndex === (b as RegExp).lastIndex;
    if (isA(a, Error)) return ['name', 'message', 'cause', 'errors'].every((key) => equal(get(a, key), get(b, key)));
    if (isA(a, Map) || isA(a, Set)) return sameEntries(a, b as typeof a);
    if (tagOf(a) === '[object URL]') return `${a}` === `${b}`;
    return !(a instanceof WeakMap || a instanceof WeakSet);
  }

  function sameEntries(a: Map<unknown, unknown> | Set<unknown>, b: typeof a): boolean {
    if (a.size !== b.size) return false;
    const unmatched = new Map(b.entries());
    for (const [key, value] of a.entries()) {
      if (unmatched.has(key) && equal(value, unmatched.get(key))) {
        unmatched.delete(key);
        continue;
      }
      const match = [...unmatched].find(([otherKey, other]) => equal(key, otherKey) && equal(value, other));
      if (!match) return false;
      unmatched.delete(match[0]);
    }
    return true;
  }

  function keysOf(value: object): (string | symbol)[] {
    return strict ? Reflect.ownKeys(value).filter((key) => isEnumerable(value, key)) : Object.keys(value);
  }

  function sameProperties(a: object, b: object): boolean {
    const keys = keysOf(a);
    return keys.length === keysOf(b).length && keys.every((key) => isEnumerable(b, key) && equal(get(a, key), get(b, key)));
  }

  return equal(left, right);
}

const { get } = Reflect;
const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;
const tagOf = (value: object): string => Object.prototype.toString.call(value);
const isEnumerable = (value: object, key: PropertyKey): boolean => Object.prototype.propertyIsEnumerable.call(value, key);
