// Asynchronous reads wait for the content of a volume while the process goes on.

import type { NodeError } from '../node/errors';
import { failure, host, ofFile } from './host';

interface Read {
  fd: number;
  inode: number;
  /** It uses the descriptor's own position. */
  moves: boolean;
  finish(): void;
}

/** Further reads stop the process until they are done. */
const mostWaiting = 512;
const waiting = new Set<Read>();

/** Calls a function that reads a part of a file: at once if the node has that part, and otherwise when it has arrived. */
export function afterLoading<T>(fd: number, position: number, size: number, read: () => T): T | Promise<T> {
  if (position < 0) finishReadsOf(fd, true);
  const loading = fd !== 0 && waiting.size < mostWaiting && ofFile('read', fd, () => host.fsLoad(fd, position, size));
  if (!loading) return read();
  return new Promise((resolve, reject) => {
    const entry: Read = {
      fd,
      inode: host.fsInfo(fd)[2],
      moves: position < 0,
      finish: () => void (waiting.delete(entry) && resolve(Promise.try(read))),
    };
    waiting.add(entry);
    loading.then(entry.finish, (error: NodeError) => waiting.delete(entry) && reject(failure(error, 'read')));
  });
}

/** Finishes the waiting reads of a descriptor, before it is closed or its position is used. */
export function finishReadsOf(fd: number, onlyMoving: boolean): void {
  if (waiting.size === 0) return;
  for (const read of waiting) if (read.fd === fd && (read.moves || !onlyMoving)) read.finish();
}

/** Finishes the waiting reads of a descriptor's file or a path, which must not see the following change. */
export function beforeChange(file: number | string): void {
  if (waiting.size === 0) return;
  let inode: number;
  try {
    inode = (typeof file === 'number' ? host.fsInfo(file) : host.fsLookup(file, true))[2];
  } catch {
    return; // the change creates the file, or gets the same error
  }
  for (const read of waiting) if (read.inode === inode) read.finish();
}
