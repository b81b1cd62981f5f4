// storage.sql. A statement runs to its end at once, and its cursor takes the rows in parts.

import { bytesOf, isBufferSource } from '../core/idl';
import { drop, dropWith } from '../sqlite/rest';
import { type Cell, host } from './host';

type Row = Record<string, unknown>;

/** Runs a statement of the library, and returns its cells. */
export function own(text: string, args: Cell[] = []): Cell[] {
  return host.storageRun(text, args, true);
}

function cellOf(value: unknown): Cell {
  if (typeof value === 'string' || typeof value === 'number') return value;
  if (typeof value === 'bigint') throw new TypeError('Cannot convert a BigInt value to a number');
  if (value === null || value === undefined) return null;
  return isBufferSource(value) ? bytesOf('a binding', value) : `${value as string}`;
}

class Cursor {
  #cells: Cell[];
  readonly #names: string[];
  readonly #written: number;
  #at = 0;
  /** The number of the result on the host, or 0 if no part follows. */
  #rest: number;
  #earlierCells = 0;

  constructor(result: [Cell[], string[], number, number]) {
    this.#cells = result[0];
    this.#names = result[1];
    this.#written = result[2];
    this.#rest = result[3];
    dropWith(this, this.#rest);
  }

  #hasRow(): boolean {
    if (this.#at < this.#cells.length) return true;
    if (this.#rest === 0) return false;
    try {
      [this.#cells, this.#rest] = host.storageNext(this.#rest);
    } catch (error) {
      drop(this.#rest); // another attempt must not skip the lost part
      throw error;
    }
    this.#earlierCells += this.#at;
    this.#at = 0;
    return true;
  }

  #cell(): unknown {
    const cell = this.#cells[this.#at++];
    return typeof cell === 'object' && cell !== null ? cell.buffer : cell;
  }

  #row(): Row {
    const row: Row = {};
    const names = this.#names;
    for (let n = 0; n < names.length; n++) row[names[n]!] = this.#cell();
    return row;
  }

  next(): { done: boolean; value?: Row } {
    return this.#hasRow() ? { done: false, value: this.#row() } : { done: true };
  }

  [Symbol.iterator](): this {
    return this;
  }

  *raw(): Generator<unknown[]> {
    while (this.#hasRow()) yield this.#names.map(() => this.#cell());
  }

  toArray(): Row[] {
    const rows = [];
    while (this.#hasRow()) rows.push(this.#row());
    return rows;
  }

  one(): Row {
    const rows = this.toArray();
    if (rows.length === 1) return rows[0]!;
    throw new Error(`Expected exactly one result from SQL query, but got ${rows.length > 0 ? 'multiple' : 'no'} results.`);
  }

  get columnNames(): string[] {
    return this.#names.slice();
  }

  /** Counts the rows of the result, one ahead of the cursor. Nobody counts those that SQLite skips. */
  get rowsRead(): number {
    const width = this.#names.length || 1;
    return (this.#earlierCells + this.#at) / width + Number(this.#at < this.#cells.length || this.#rest !== 0);
  }

  get rowsWritten(): number {
    return this.#written;
  }
}

export class SqlStorage {
  exec(query: string, ...bindings: unknown[]): Cursor {
    return new Cursor(host.storageRun(`${query}`, bindings.map(cellOf), false));
  }

  get databaseSize(): number {
    const used =
      'SELECT max(page_count - freelist_count, 1) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size';
    return own(used)[0] as number;
  }

  get Cursor(): typeof Cursor {
    return Cursor;
  }
}
