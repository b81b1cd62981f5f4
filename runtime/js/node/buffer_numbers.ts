// The methods of Buffer that read and write numbers, such as readUInt32BE.

import type { Callback } from '../core/context';
import { checkInteger, invalidType, nodeError, outOfRange } from './errors';

function checkOffset(bytes: Uint8Array, offset: unknown, size: number): void {
  if (typeof offset === 'number' && bytes[offset] !== undefined && offset + size <= bytes.length) return;
  if (Number.isInteger(offset) && size > bytes.length) {
    throw nodeError(RangeError, 'ERR_BUFFER_OUT_OF_BOUNDS', 'Attempt to access memory outside buffer bounds');
  }
  checkInteger('offset', offset, 0, bytes.length - size);
}

function checkRange(value: number | bigint, min: number | bigint, max: number | bigint): void {
  if (value < min || value > max) throw outOfRange('value', `>= ${min} and <= ${max}`, value);
}

function readInteger(bytes: Uint8Array, offset: number, size: number, signed: boolean, little: boolean): number {
  checkOffset(bytes, offset, size);
  let value = 0;
  for (let n = 0; n < size; n++) value = value * 256 + bytes[offset + (little ? size - 1 - n : n)];
  return signed && value >= 2 ** (8 * size - 1) ? value - 2 ** (8 * size) : value;
}

function writeInteger(bytes: Uint8Array, value: number, offset: number, size: number, signed: boolean, little: boolean): number {
  const min = signed ? -(2 ** (8 * size - 1)) : 0;
  checkRange(+value, min, min + 2 ** (8 * size) - 1);
  checkOffset(bytes, offset, size);
  for (let n = 0, rest = Math.trunc(value); n < size; n++, rest = Math.floor(rest / 256)) {
    bytes[offset + (little ? n : size - 1 - n)] = rest;
  }
  return offset + size;
}

function view(bytes: Uint8Array, offset: number, size: number): DataView {
  checkOffset(bytes, offset, size);
  return new DataView(bytes.buffer, bytes.byteOffset + offset, size);
}

export function numberMethods(): Record<string, Callback> {
  const methods: Record<string, Callback> = {};
  const add = (name: string, read: Callback, write: Callback): void => {
    for (const spelling of [name, name.replace('UInt', 'Uint')]) {
      methods[`read${spelling}`] = read;
      methods[`write${spelling}`] = write;
    }
  };
  for (const little of [false, true]) {
    const order = little ? 'LE' : 'BE';
    for (const signed of [false, true]) {
      const type = signed ? 'Int' : 'UInt';
      for (const size of [1, 2, 4]) {
        add(
          `${type}${8 * size}${size === 1 ? '' : order}`,
          function (offset = 0) {
            return readInteger(this, offset, size, signed, little);
          },
          function (value, offset = 0) {
            return writeInteger(this, value, offset, size, signed, little);
          },
        );
      }
      add(
        type + order,
        function (offset, size) {
          checkInteger('byteLength', size, 1, 6);
          return readInteger(this, offset, size, signed, little);
        },
        function (value, offset, size) {
          checkInteger('byteLength', size, 1, 6);
          return writeInteger(this, value, offset, size, signed, little);
        },
      );
      add(
        `Big${type}64${order}`,
        function (offset = 0) {
          return view(this, offset, 8)[signed ? 'getBigInt64' : 'getBigUint64'](0, little);
        },
        function (value, offset = 0) {
          if (typeof value !== 'bigint') throw invalidType('value', 'bigint', value);
          checkRange(value, signed ? -(2n ** 63n) : 0n, 2n ** (signed ? 63n : 64n) - 1n);
          view(this, offset, 8).setBigUint64(0, value, little);
          return offset + 8;
        },
      );
    }
    for (const size of [4, 8]) {
      add(
        (size === 4 ? 'Float' : 'Double') + order,
        function (offset = 0) {
          return view(this, offset, size)[size === 4 ? 'getFloat32' : 'getFloat64'](0, little);
        },
        function (value, offset = 0) {
          view(this, offset, size)[size === 4 ? 'setFloat32' : 'setFloat64'](0, value, little);
          return offset + size;
        },
      );
    }
  }
  for (const size of [2, 4, 8]) {
    methods[`swap${8 * size}`] = function (this: Uint8Array) {
      if (this.length % size !== 0) {
        throw nodeError(RangeError, 'ERR_INVALID_BUFFER_SIZE', `Buffer size must be a multiple of ${8 * size}-bits`);
      }
      for (let n = 0; n < this.length; n += size) this.subarray(n, n + size).reverse();
      return this;
    };
  }
  return methods;
}
