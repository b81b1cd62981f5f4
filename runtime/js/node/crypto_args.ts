// The arguments and results that the functions of node:crypto have in common.

import { bytesOf, isBufferSource } from '../core/idl';
import { type Buffer, wrap } from './buffer';
import { nextTick } from '../core/ticks';
import { decode, encode, isEncoding } from './encodings';
import { checkFunction, checkInteger, checkString, invalidType, nodeError } from './errors';
import type { Bytes } from '../crypto/host';

const maxInt32 = 0x7fffffff;

/** Returns the bytes of a string, or a view of those of a buffer. */
export function input(name: string, value: unknown, encoding?: string): Bytes {
  if (typeof value === 'string') return encode(value, encoding === 'buffer' ? undefined : encoding);
  if (!isBufferSource(value)) throw invalidType(name, 'a string, an ArrayBuffer, a Buffer, a TypedArray or a DataView', value);
  return bytesOf(name, value);
}

export function output(bytes: Bytes, encoding?: string): Buffer | string {
  return encoding && isEncoding(encoding) ? decode(bytes, encoding) : wrap(bytes);
}

export function joined(chunks: Bytes[]): Bytes {
  const all = new Uint8Array(chunks.reduce((length, chunk) => length + chunk.length, 0));
  let offset = 0;
  for (const chunk of chunks) {
    all.set(chunk, offset);
    offset += chunk.length;
  }
  return all;
}

export function integer(name: string, value: unknown, min: number, max = maxInt32): number {
  checkInteger(name, value, min, max);
  return value;
}

export function string(name: string, value: unknown): string {
  checkString(name, value);
  return value;
}

/** Returns the error for something that Node has, and this module doesn't. */
export function absent(what: string, advice = ''): Error {
  return nodeError(Error, 'ERR_FEATURE_UNAVAILABLE_ON_PLATFORM', `node:crypto has no ${what} here${advice && `: ${advice}`}`);
}

/** Does work after the caller has returned, and passes its results or its error to a callback. */
export function later(callback: unknown, work: () => unknown[]): undefined {
  checkFunction('callback', callback);
  nextTick(() => {
    let args: unknown[];
    try {
      args = [null, ...work()];
    } catch (error) {
      args = [error];
    }
    (callback as (...args: unknown[]) => void)(...args);
  });
}
