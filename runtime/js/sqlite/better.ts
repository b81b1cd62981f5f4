// The API of the package better-sqlite3.

import type { Callback } from '../core/context';
import { wrap } from '../node/buffer';
import { withoutNew } from '../node/callable';
import { Connection, type Flavor, type Outcome } from './connection';
import { keyMethods } from './encryption';
import type { Query } from './query';

class SqliteError extends Error {
  constructor(
    message: string,
    readonly code: string,
  ) {
    super(message);
  }
}
SqliteError.prototype.name = 'SqliteError';

const flavor: Flavor = {
  driver: 'better-sqlite3',
  failure: (message, _, name) => new SqliteError(message, name),
  unbindable: (value) =>
    typeof value === 'bigint'
      ? new RangeError('The bound string, buffer, or bigint is too big')
      : new TypeError('SQLite3 can only bind numbers, strings, bigints, buffers, and null'),
  blob: wrap,
  unsafe: Number,
  rowPrototype: Object.prototype,
};

function isPlain(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && [null, Object.prototype].includes(Object.getPrototypeOf(value));
}

function valuesOf({ parameters, anonymous }: Query, args: unknown[]): unknown[] {
  const named = args.find(isPlain);
  const ordered = args.filter((one) => named === undefined || one !== named).flat();
  let taken = 0;
  const values = parameters.map((name, at) => {
    // ?2 has the name 2.
    if (name === '' && named && !anonymous.has(at + 1) && Object.hasOwn(named, at + 1)) return named[at + 1] ?? null;
    if (name === '') return ordered[taken++] ?? null;
    if (!named) throw new TypeError('Missing named parameters');
    if (!Object.hasOwn(named, name.slice(1))) throw new RangeError(`Missing named parameter "${name.slice(1)}"`);
    return named[name.slice(1)] ?? null;
  });
  if (taken !== ordered.length)
    throw new RangeError(`Too ${taken > ordered.length ? 'few' : 'many'} parameter values were provided`);
  return values;
}

class Statement {
  readonly reader: boolean;
  readonly readonly: boolean;
  readonly busy = false;
  readonly #query: Query;
  #bigints: boolean;
  #form = 'objects';
  #bound: unknown[] | undefined;

  constructor(
    readonly database: Database,
    readonly source: string,
  ) {
    const query = database._connection.prepare(source);
    if (query.hasMore || !query.verb)
      throw new RangeError(`The supplied SQL string contains ${query.hasMore ? 'more than one statement' : 'no statements'}`);
    [this.#query, this.reader, this.readonly, this.#bigints] = [query, query.returnsRows, query.onlyReads, database._bigints];
  }

  #run(args: unknown[]): Outcome {
    if (this.#bound && args.length > 0) throw new TypeError('This statement already has bound parameters');
    return this.database._run(this.#query.text, this.#bound ?? valuesOf(this.#query, args));
  }

  #read(args: unknown[]): Outcome {
    if (!this.reader) throw new TypeError('This statement does not return data. Use run() instead');
    return this.#run(args);
  }

  #rows(args: unknown[], most?: number): unknown[] {
    const rows = this.database._connection.rows(this.#read(args), this.#form !== 'objects', this.#bigints, most);
    return this.#form === 'pluck' ? rows.map((row) => (row as unknown[])[0]) : rows;
  }

  run(...args: unknown[]): object {
    const { changes, lastId } = this.#run(args);
    return { changes, lastInsertRowid: (this.#bigints ? BigInt : Number)(lastId) };
  }

  all(...args: unknown[]): unknown[] {
    return this.#rows(args);
  }

  get(...args: unknown[]): unknown {
    return this.#rows(args, 1)[0];
  }

  *iterate(...args: unknown[]): Generator<unknown> {
    const form = this.#form;
    for (const row of this.database._connection.iterate(this.#read(args), form !== 'objects', this.#bigints))
      yield form === 'pluck' ? (row as unknown[])[0] : row;
  }

  bind(...args: unknown[]): this {
    if (this.#bound) throw new TypeError('The bind() method can only be invoked once per statement object');
    this.#bound = valuesOf(this.#query, args);
    return this;
  }

  columns(): object[] {
    return this.database._connection.columns(this.#query);
  }

  #choose(form: string, on: boolean): this {
    if (!this.reader) throw new TypeError(`The ${form}() method is only for statements that return data`);
    if (on || this.#form === form) this.#form = on ? form : 'objects';
    return this;
  }

  pluck(on = true): this {
    return this.#choose('pluck', on);
  }

  raw(on = true): this {
    return this.#choose('raw', on);
  }

  safeIntegers(on = true): this {
    this.#bigints = on;
    return this;
  }
}

class Database {
  readonly memory: boolean;
  readonly readonly: boolean;
  open = true;
  _bigints = false;
  readonly #connection: Connection;
  readonly #verbose: Callback | undefined;

  constructor(
    readonly name = '',
    options: { readonly?: boolean; fileMustExist?: boolean; timeout?: number; verbose?: Callback } = {},
  ) {
    if (typeof name !== 'string') throw new TypeError('Expected first argument to be a string');
    this.readonly = Boolean(options.readonly);
    this.#connection = new Connection(flavor, name.trim(), this.readonly, this.readonly || Boolean(options.fileMustExist));
    [this.memory, this.#verbose] = [this.#connection.path === '', options.verbose];
    this.#connection.setTimeout(options.timeout);
  }

  get _connection(): Connection {
    if (!this.open) throw new TypeError('The database connection is not open');
    return this.#connection;
  }

  get inTransaction(): boolean {
    return this.#connection.inTransaction;
  }

  _run(text: string, values?: unknown[]): Outcome {
    this.#verbose?.(text);
    return this._connection.run(text, values);
  }

  prepare(text: string): Statement {
    return new Statement(this, text);
  }

  exec(text: string): this {
    this._run(text);
    return this;
  }

  pragma(text: string, { simple = false } = {}): unknown {
    const rows = this._connection.rows(this._run(`PRAGMA ${text}`), simple, this._bigints);
    return simple ? (rows[0] as unknown[] | undefined)?.[0] : rows;
  }

  transaction(f: Callback): Callback {
    if (typeof f !== 'function') throw new TypeError('Expected first argument to be a function');
    const transact = this.#transact.bind(this);
    const beginning = (begin: string): Callback =>
      function (this: unknown, ...args: unknown[]) {
        return transact(begin, () => f.apply(this, args));
      };
    // Jobs are rows, too. So a deferred transaction could meet a writer, even in the app's only process.
    const usual = beginning(this.readonly ? 'BEGIN' : 'BEGIN IMMEDIATE');
    return Object.assign(usual, {
      default: usual,
      deferred: beginning('BEGIN'),
      immediate: usual,
      exclusive: usual,
      database: this,
    });
  }

  #transact(begin: string, work: () => unknown): unknown {
    const nested = this.inTransaction;
    this.exec(nested ? 'SAVEPOINT nested' : begin);
    try {
      const result = work();
      if (typeof Object(result).then === 'function') throw new TypeError('Transaction function cannot return a promise');
      this.exec(nested ? 'RELEASE nested' : 'COMMIT');
      return result;
    } catch (error) {
      if (this.inTransaction) this.exec(nested ? 'ROLLBACK TO nested; RELEASE nested' : 'ROLLBACK');
      throw error;
    }
  }

  function(name: string, ...rest: unknown[]): this {
    const [f, options] = [rest.pop() as Callback, Object(rest[0])];
    if (typeof f !== 'function') throw new TypeError('Expected last argument to be a function');
    this._connection.define(name, f, options, options.safeIntegers ?? this._bigints);
    return this;
  }

  defaultSafeIntegers(on = true): this {
    this._bigints = on;
    return this;
  }

  /** Statements run to their end at once, so none keeps another from running. */
  unsafeMode(): this {
    return this;
  }

  close(): this {
    this.#connection.disconnect();
    this.open = false;
    return this;
  }
}

for (const name of ['aggregate', 'backup', 'loadExtension', 'serialize', 'table', 'expand']) {
  Reflect.set((name === 'expand' ? Statement : Database).prototype, name, () => {
    throw new TypeError(`wasmatrix's replicated databases lack ${name}() of better-sqlite3`);
  });
}
Object.assign(Database.prototype, keyMethods);

export default Object.assign(withoutNew(Database), { SqliteError });
