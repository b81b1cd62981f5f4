// node:buffer. The global Buffer needs only buffer.ts.

import { host } from '../core/host';
import { bytesOf } from '../core/idl';
import { Blob, File } from '../http';
import { Buffer, maxLength, shownBytes } from './buffer';
import { decode } from './encodings';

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
  INSPECT_MAX_BYTES: shownBytes,
  kMaxLength: maxLength,
  kStringMaxLength: maxStringLength,
  constants: { MAX_LENGTH: maxLength, MAX_STRING_LENGTH: maxStringLength },
  isUtf8: (input: unknown): boolean => host.nodeIsUTF8(bytesOf('input', input)),

  isAscii(input: unknown): boolean {
    const bytes = bytesOf('input', input);
    return host.nodeIsUTF8(bytes) && decode(bytes).length === bytes.length;
  },
};
