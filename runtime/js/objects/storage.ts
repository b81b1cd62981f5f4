// ctx.storage and its transactions.

import { serialize } from '../bindings/serialize';
import { deleteAlarm, getAlarm, setAlarm } from './alarm';
import { host } from './host';
import { getSeveral, type ListOptions, SyncKvStorage, store } from './keys';
import { inSection } from './sections';
import { own, SqlStorage } from './sql';

const kv = new SyncKvStorage();
const sql = new SqlStorage();
const { wipesAlarm, bindings } = host.settings();

/** How many transactions are open, and how many of them may wait. */
let depth = 0;
let held = 0;

function begin(): void {
  own('/* node */ SAVEPOINT _cf');
  depth++;
}

function end(keep: boolean): void {
  depth--;
  own(keep ? '/* node */ RELEASE _cf' : '/* node */ ROLLBACK TO _cf; /* node */ RELEASE _cf');
}

function atomically<T>(callback: () => T): T {
  let keep = false;
  begin();
  try {
    const result = callback();
    keep = true;
    return result;
  } finally {
    end(keep);
  }
}

/** What the storage and a transaction have in common. The options only tune a cache at Cloudflare. */
class Operations {
  readonly #check: (method: string) => void;

  /** check throws if a method must not be called now. */
  constructor(check: (method: string) => void) {
    this.#check = check;
  }

  async get(keys: string | string[]): Promise<unknown> {
    this.#check('get');
    return Array.isArray(keys) ? getSeveral(keys) : kv.get(keys);
  }

  async list(options?: ListOptions): Promise<Map<string, unknown>> {
    this.#check('list');
    return new Map(kv.list(options));
  }

  async put(key: string | object, value?: unknown): Promise<void> {
    this.#check('put');
    if (typeof key !== 'object' || key === null) {
      if (value === undefined) throw new TypeError('put() called with undefined value.');
      return kv.put(key, value);
    }
    atomically(() => {
      for (const [name, one] of Object.entries(key)) if (one !== undefined) store(name, serialize(one));
    });
  }

  async delete(keys: string | string[]): Promise<boolean | number> {
    this.#check('delete');
    return Array.isArray(keys) ? keys.filter((key) => kv.delete(key)).length : kv.delete(keys);
  }

  async getAlarm(): Promise<number | null> {
    this.#check('getAlarm');
    return getAlarm();
  }

  async setAlarm(time: number | Date): Promise<void> {
    this.#check('setAlarm');
    setAlarm(time);
  }

  async deleteAlarm(): Promise<void> {
    this.#check('deleteAlarm');
    deleteAlarm();
  }
}

export class DurableObjectTransaction extends Operations {
  constructor(
    check: (method: string) => void,
    readonly rollback: () => void,
  ) {
    super(check);
  }
}

async function transact<T>(
  callback: (txn: DurableObjectTransaction) => T | Promise<T>,
  check: (method: string) => void,
): Promise<T> {
  let ended: string | undefined;
  const finish = (keep: boolean): void => {
    if (ended) return;
    ended = keep ? 'transaction that has already committed' : 'rolled back transaction';
    end(keep);
    if (--held === 0) host.storageHold(false);
  };
  const checkOpen = (method: string): void => {
    if (ended) throw new Error(`Cannot ${method}() on ${ended}`);
    check(method);
  };
  if (held++ === 0) host.storageHold(true);
  begin();
  try {
    const result = await callback(new DurableObjectTransaction(checkOpen, () => finish(false)));
    finish(true);
    return result;
  } finally {
    finish(false);
  }
}

/** Virtual tables take their own tables with them, so they come before the others. */
const dropping = `SELECT format('DROP %s IF EXISTS "%w"', type, name) FROM sqlite_schema
  WHERE type != 'index' AND name != '_cf_NAME' AND name NOT GLOB 'sqlite_*' ORDER BY type = 'table', rootpage > 0`;

function noBookmarks(): never {
  throw new Error("wasmatrix has no bookmarks: `wasmatrix sql --restore` returns an object's database to a time");
}

export class DurableObjectStorage extends Operations {
  readonly kv = kv;
  readonly sql = sql;
  readonly #check: (method: string) => void;

  constructor(hasAlarmHandler: () => boolean) {
    const check = (method: string): void => {
      if (method !== 'setAlarm' || hasAlarmHandler()) return;
      throw new TypeError('Your Durable Object class must have an alarm() handler in order to call setAlarm()');
    };
    super(check);
    this.#check = check;
  }

  async transaction<T>(callback: (txn: DurableObjectTransaction) => T | Promise<T>): Promise<T> {
    return await inSection(() => transact(callback, this.#check));
  }

  transactionSync<T>(callback: () => T): T {
    return atomically(callback);
  }

  async deleteAll(): Promise<void> {
    if (depth > 0) throw new Error('Cannot call deleteAll() within a transaction');
    const statements = own(dropping);
    if (statements.length > 0) {
      atomically(() => own(`PRAGMA defer_foreign_keys = 1; ${statements.join(';')}; PRAGMA defer_foreign_keys = 0`));
    }
    if (wipesAlarm || bindings === undefined) deleteAlarm();
    host.storageEmptied();
  }

  sync(): Promise<void> {
    return host.storageSync();
  }

  async getCurrentBookmark(): Promise<never> {
    noBookmarks();
  }

  async getBookmarkForTime(): Promise<never> {
    noBookmarks();
  }

  async onNextSessionRestoreBookmark(): Promise<never> {
    noBookmarks();
  }
}
