// The later parts of a large result, which the host keeps until the script reads them.

import { host } from '../core/host';

declare module '../core/host' {
  interface Host {
    sqliteDrop(result: number): void;
  }
}

/** Scripts needn't close a cursor or an iterator. */
let abandoned: FinalizationRegistry<number> | undefined;

/** Drops the remaining parts of a result once their reader is garbage. 0 stands for no parts. */
export function dropWith(reader: object, result: number): void {
  if (result === 0) return;
  abandoned ??= new FinalizationRegistry(drop);
  abandoned.register(reader, result);
}

export function drop(result: number): void {
  if (result !== 0) host.sqliteDrop(result);
}
