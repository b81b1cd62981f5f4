// The API of the package better-sqlite3.

import type { Callback } from '../core/context';
import { bytesOf } from '../core/idl';
import { wrap } from '../node/buffer';
import { withoutNew } from '../node/callable';
import { Connection, type Flavor, type Outcome } from './connection';
import { keyMethods } from './encryption';
import { Query, statementsIn } from './query';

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
  driver: 'better_sqlite3',
  failure: (message, _, name) => new SqliteError(message, name),
  unbindable: (value) =>
    typeof value === 'bigint'
      ? new RangeError('The bound string, buffer, or bigint is too big')
      : new TypeError('SQLite3 can only bind numbers, strings, bigints, buffers, and null'),
  blob: wrap,
  unsafe: Number,
  rowPrototype: Object.prototype,
  sharesMemory: false,
};

/** The object may come from another context of node:vm. */
function isPlain(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** The package logs this many bytes of a value. */
const mostLogged = 32;

const copyOf = (value: unknown): unknown => (ArrayBuffer.isView(value) ? Uint8Array.from(bytesOf('a blob', value)) : value);

function valuesOf({ parameters, anonymous }: Query, args: unknown[]): unknown[] {
  const named = args.find(isPlain);
  const ordered = args.flatMap((one) => (Array.isArray(one) ? Array.from(one) : named && one === named ? [] : [one]));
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
  busy = false;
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
    [this.#query, this.reader, this.#bigints] = [query, query.returnsRows, database._bigints];
    this.readonly = !query.takesLock;
  }

  #valuesOf(args: unknown[]): unknown[] {
    if (this.#bound && args.length > 0) throw new TypeError('This statement already has bound parameters');
    return this.#bound ?? valuesOf(this.#query, args);
  }

  #checkReader(): void {
    if (!this.reader) throw new TypeError('This statement does not return data. Use run() instead');
  }

  /** Returns the function that gives a row its form, from an array. It is undefined for objects. */
  #former(): ((row: unknown) => unknown) | undefined {
    if (this.#form === 'objects') return undefined;
    if (this.#form === 'raw') return (row) => row;
    if (this.#form === 'pluck') return (row) => (row as unknown[])[0];
    const columns = this.database._connection.columns(this.#query);
    return (row) => {
      const tables: Record<string, Record<string, unknown>> = {};
      for (const [at, { table, name }] of columns.entries()) {
        const key = table ?? '$';
        if (!Object.hasOwn(tables, key)) tables[key] = {};
        tables[key][name!] = (row as unknown[])[at];
      }
      return tables;
    };
  }

  #rows(args: unknown[], most?: number): unknown[] {
    this.#checkReader();
    const [former, outcome] = [this.#former(), this.database._run(this.#query, this.#valuesOf(args))];
    const rows = this.database._connection.rows(outcome, former !== undefined, this.#bigints, most);
    return former ? rows.map(former) : rows;
  }

  run(...args: unknown[]): object {
    const { changes, lastId } = this.database._run(this.#query, this.#valuesOf(args));
    return { changes, lastInsertRowid: (this.#bigints ? BigInt : Number)(lastId) };
  }

  all(...args: unknown[]): unknown[] {
    return this.#rows(args);
  }

  get(...args: unknown[]): unknown {
    return this.#rows(args, 1)[0];
  }

  /** It takes its values at once, and runs when the program asks for the first row. */
  iterate(...args: unknown[]): Iterator<unknown> {
    this.#checkReader();
    const rows = this.#iterate(this.#valuesOf(args).map(copyOf), this.#former(), this.#bigints);
    rows.next();
    return Object.defineProperties(rows, { statement: { value: this, enumerable: true }, throw: { value: undefined } });
  }

  *#iterate(values: unknown[], former: ((row: unknown) => unknown) | undefined, bigints: boolean): Generator<unknown> {
    try {
      this.busy = true;
      yield; // to iterate, so that an early return reaches the end of this function
      const outcome = this.database._run(this.#query, values);
      for (const row of this.database._connection.iterate(outcome, former !== undefined, bigints))
        yield former ? former(row) : row;
    } finally {
      this.busy = false;
    }
  }

  bind(...args: unknown[]): this {
    if (this.#bound) throw new TypeError('The bind() method can only be invoked once per statement object');
    this.#bound = valuesOf(this.#query, args).map(copyOf);
    return this;
  }

  columns(): object[] {
    return this.database._connection.columns(this.#query);
  }

  toString(): string {
    return this.#bound && this.database.open ? this.#query.withValues(this.#bound, mostLogged) : this.source;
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

  expand(on = true): this {
    return this.#choose('expand', on);
  }

  safeIntegers(on = true): this {
    this.#bigints = on;
    return this;
  }
}

interface Options {
  readonly?: boolean;
  fileMustExist?: boolean;
  timeout?: number;
  verbose?: Callback;
}

function lacking(name: string): never {
  throw new TypeError(`wasmatrix's replicated databases lack ${name} of better-sqlite3`);
}

class Database {
  readonly name: string;
  readonly memory: boolean;
  readonly readonly: boolean;
  open = true;
  _bigints = false;
  readonly #connection: Connection;
  readonly #verbose: Callback | undefined;

  constructor(file?: string | null, given?: Options | null) {
    const [name, options] = [file ?? '', given ?? {}];
    if (ArrayBuffer.isView(name)) lacking('a database from a Buffer');
    if (typeof name !== 'string') throw new TypeError('Expected first argument to be a string');
    [this.name, this.readonly] = [name, Boolean(options.readonly)];
    try {
      this.#connection = new Connection(flavor, name.trim(), this.readonly, Boolean(options.fileMustExist));
    } catch (error) {
      const { message, code } = error as SqliteError;
      throw code === 'SQLITE_CANTOPEN' ? new SqliteError(message, code) : error;
    }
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

  _run(query: Query, values: unknown[]): Outcome {
    this.#verbose?.call(undefined, query.withValues(values, mostLogged));
    return this._connection.run(query.text, values);
  }

  #runText(text: string): Outcome {
    if (this.#verbose) for (const query of statementsIn(text)) this.#verbose.call(undefined, query.withValues([]));
    return this._connection.run(text);
  }

  prepare(text: string): Statement {
    return new Statement(this, text);
  }

  exec(text: string): this {
    this.#runText(text);
    return this;
  }

  explain(text: string): unknown[] {
    const query = new Query(`EXPLAIN ${text}`);
    const nulls = query.parameters.map(() => null);
    return this._connection.rows(this._run(query, nulls), false, this._bigints);
  }

  pragma(text: string, options?: { simple?: boolean } | null): unknown {
    const simple = Boolean(options?.simple);
    const rows = this._connection.rows(this.#runText(`PRAGMA ${text}`), simple, this._bigints);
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
    const immediate = this.readonly ? 'BEGIN' : 'BEGIN IMMEDIATE';
    const usual = beginning(immediate);
    const forms = {
      default: usual,
      deferred: beginning('BEGIN'),
      immediate: beginning(immediate),
      exclusive: beginning(immediate),
    };
    for (const form of Object.values(forms)) Object.assign(form, forms, { database: this });
    return usual;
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

  /** Statements run to their end at once, so an iterator never keeps the program from writing. */
  unsafeMode(on = true): this {
    this._connection.setDefensive(!on);
    return this;
  }

  close(): this {
    this.#connection.disconnect();
    this.open = false;
    return this;
  }
}

for (const name of ['aggregate', 'backup', 'loadExtension', 'serialize', 'table'])
  Reflect.set(Database.prototype, name, () => lacking(`${name}()`));
Object.assign(Database.prototype, keyMethods);

export default Object.assign(withoutNew(Database), { SqliteError });
