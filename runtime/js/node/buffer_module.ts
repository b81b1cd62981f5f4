// node:buffer. The global Buffer needs only buffer.ts.

import { host } from '../core/host';
import { bytesOf } from '../core/idl';
import { Blob, File } from '../http';
import { Buffer, maxLength, shown } from './buffer';
import { decode } from './encodings';
import { invalidType, outOfRange } from './errors';

const maxStringLength = 2 ** 30 - 1;

/** Packages call it with new, and read its prototype. */
function SlowBuffer(size: number): Buffer {
  return Buffer.allocUnsafeSlow(size);
}

export default {
  Buffer,
  Blob,
  File,
  atob,
  btoa,
  SlowBuffer,
  kStringMaxLength: maxStringLength,
  constants: { MAX_LENGTH: maxLength, MAX_STRING_LENGTH: maxStringLength },
  isUtf8: (input: unknown): boolean => host.nodeIsUTF8(bytesOf('input', input)),

  get INSPECT_MAX_BYTES(): number {
    return shown.bytes;
  },

  set INSPECT_MAX_BYTES(bytes: number) {
    if (typeof bytes !== 'number') throw invalidType('INSPECT_MAX_BYTES', 'number', bytes);
    if (!(bytes >= 0)) throw outOfRange('INSPECT_MAX_BYTES', '>= 0', bytes);
    shown.bytes = bytes;
  },

  get kMaxLength(): number {
    return maxLength;
  },

  set kMaxLength(length: number) {
    if (length !== maxLength)
      throw new TypeError('wasmatrix lacks a way to change kMaxLength: give zlib the option maxOutputLength');
  },

  isAscii(input: unknown): boolean {
    const bytes = bytesOf('input', input);
    return host.nodeIsUTF8(bytes) && decode(bytes).length === bytes.length;
  },
};
