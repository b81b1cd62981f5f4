// storage.kv. The keys are in the table _cf_KV, which the first write creates. Their values have
// the format of bindings/serialize.ts.

import { deserialize, serialize } from '../bindings/serialize';
import type { Cell } from './host';
import { own } from './sql';

export interface ListOptions {
  start?: string;
  startAfter?: string;
  end?: string;
  prefix?: string;
  reverse?: boolean;
  limit?: number;
}

/** Returns undefined if there is no table yet. */
function query(text: string, args: Cell[]): Cell[] | undefined {
  try {
    return own(text, args);
  } catch (error) {
    if ((error as Error).message?.startsWith('no such table: _cf_KV')) return undefined;
    throw error;
  }
}

const insert = 'INSERT INTO _cf_KV VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value';

/** Stores a value that is serialized. */
export function store(key: string, text: string): void {
  if (!query(insert, [key, text])) own(`CREATE TABLE _cf_KV (key TEXT PRIMARY KEY, value) WITHOUT ROWID; ${insert}`, [key, text]);
}

function* pairsIn(cells: Cell[] = []): Generator<[string, unknown]> {
  for (let n = 0; n < cells.length; n += 2) yield [cells[n] as string, deserialize(cells[n + 1] as string)];
}

/** Returns some keys with their values, in the order of the keys. */
export function getSeveral(keys: string[]): Map<string, unknown> {
  const text = 'SELECT key, value FROM _cf_KV WHERE key IN (SELECT value FROM json_each(?)) ORDER BY key';
  return new Map(pairsIn(query(text, [JSON.stringify(keys.map((key) => `${key}`.toWellFormed()))])));
}

export class SyncKvStorage {
  get(key: string): unknown {
    const text = query('SELECT value FROM _cf_KV WHERE key = ?', [`${key}`])?.[0];
    return text === undefined ? undefined : deserialize(text as string);
  }

  put(key: string, value: unknown): void {
    store(`${key}`, serialize(value));
  }

  delete(key: string): boolean {
    return query('DELETE FROM _cf_KV WHERE key = ? RETURNING 1', [`${key}`])?.length === 1;
  }

  list(options?: ListOptions): Generator<[string, unknown]> {
    const { start, startAfter, end, prefix = '', reverse, limit } = options ?? {};
    if (start !== undefined && startAfter !== undefined) {
      throw new TypeError('list() cannot be called with both start and startAfter values.');
    }
    if (limit !== undefined && !(limit >= 1)) throw new TypeError('List limit must be positive.');
    // No text has the byte 255, so it ends all keys with the prefix.
    const text = `SELECT key, value FROM _cf_KV WHERE key >= max(?1, ?2) AND key < min(?1 || x'ff', coalesce(?3, x'ff'))
      ORDER BY key ${reverse ? 'DESC' : 'ASC'} LIMIT ?4`;
    const first = startAfter === undefined ? `${start ?? ''}` : `${startAfter}\0`;
    return pairsIn(
      query(text, [`${prefix}`, first, end === undefined ? null : `${end}`, Math.min(Math.floor(limit ?? -1), 2 ** 31)]),
    );
  }
}
