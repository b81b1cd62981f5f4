// The arguments of calls that read or write.

import { bytesOf } from '../core/idl';
import { encode } from '../node/encodings';
import { checkInteger, invalidType } from '../node/errors';

export type Position = number | bigint | null | undefined;
type Range = { offset?: number; length?: number; position?: Position };

export function dataOf(name: string, data: unknown, encoding?: unknown): Uint8Array {
  if (typeof data === 'string' && name === 'data') return encode(data, encoding ?? undefined);
  if (!ArrayBuffer.isView(data)) throw invalidType(name, 'an instance of Buffer, TypedArray, or DataView', data);
  return bytesOf(name, data);
}

/** Returns the bytes and the position that the arguments of read or write name. */
export function partOf(buffer: unknown, [first, second, third]: unknown[]): [Uint8Array, number] {
  const range = (first && typeof first === 'object' ? first : { offset: first, length: second, position: third }) as Range;
  const [bytes, offset, position] = [dataOf('buffer', buffer), range.offset ?? 0, range.position ?? -1];
  checkInteger('offset', offset, 0, bytes.length);
  const length = range.length ?? bytes.length - offset;
  checkInteger('length', length, 0, bytes.length - offset);
  checkInteger('position', typeof position === 'bigint' ? Number(position) : position, -1, Number.MAX_SAFE_INTEGER);
  return [bytes.subarray(offset, offset + length), Number(position)];
}

/** Returns the time in an argument of utimes. A negative number stands for the present. */
export function secondsOf(time: unknown): number {
  const seconds = time instanceof Date ? time.getTime() / 1000 : Number(time);
  if (!Number.isFinite(seconds)) throw invalidType('time', 'an instance of Date or a time in seconds', time);
  return typeof time === 'number' && time < 0 ? Date.now() / 1000 : seconds;
}
