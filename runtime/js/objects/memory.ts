// An object that is out of memory is reset; see memory.go.

import { describe, listeners } from '../core/errors';
import { host } from './host';

/** Resets the object whenever nothing catches a failed allocation. The engine throws null if it has no room for the error. */
export function watchMemory(): void {
  for (const name of ['error', 'rejection'] as const) {
    const listener = listeners[name];
    listeners[name] = (thrown: unknown, promise?: Promise<unknown>) => {
      if (thrown === null || describe(thrown).startsWith('InternalError: out of memory')) host.objectOutOfMemory();
      return listener(thrown, promise!);
    };
  }
}

const piece = 4 << 10;

/** The node calls this. It throws unless so many bytes are free, not necessarily in one place. */
export function allocate(bytes: number): number {
  const pieces: ArrayBuffer[] = [];
  while (pieces.length * piece < bytes) pieces.push(new ArrayBuffer(piece));
  return pieces.length;
}
