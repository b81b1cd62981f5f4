// The API of the package sqlite3. The calls of a database run one after another.

import type { Callback } from '../core/context';
import { startTimer } from '../core/timers';
import { wrap } from '../node/buffer';
import { EventEmitter } from '../node/events';
import { resolve } from '../node/path';
import { finishInRun, soon } from '../node/tasks';
import { Connection, type Flavor, type Outcome } from './connection';
import { Query } from './query';

const modes = {
  ...{ OPEN_READONLY: 1, OPEN_READWRITE: 2, OPEN_CREATE: 4, OPEN_URI: 0x40 },
  ...{ OPEN_FULLMUTEX: 0x10000, OPEN_SHAREDCACHE: 0x20000, OPEN_PRIVATECACHE: 0x40000 },
};
/** The results of SQLite, in the order of their numbers. */
const results = `OK ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND FULL CANTOPEN PROTOCOL
  EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB`.split(/\s+/);

function failure(result: string, message: string): Error {
  const code = `SQLITE_${result}`;
  return Object.assign(new Error(`${code}: ${message}`), { errno: results.indexOf(result), code });
}

const flavor: Flavor = {
  driver: 'sqlite3',
  failure: (message, code) => failure(results[code & 0xff] ?? 'ERROR', message),
  unbindable: () => new TypeError('Data type is not supported'),
  blob: wrap,
  unsafe: Number,
  rowPrototype: Object.prototype,
};

function lacking(name: string): never {
  throw new TypeError(`wasmatrix's replicated databases lack ${name} of sqlite3`);
}

/** Removes the last argument if it is a function. */
const takeCallback = (args: unknown[]): Callback | undefined =>
  typeof args.at(-1) === 'function' ? (args.pop() as Callback) : undefined;

/** Values by the number or the name of their parameter. */
type Bindings = [key: number | string, value: unknown][];

const isValue = (given: unknown): boolean =>
  typeof given !== 'object' || given === null || given instanceof Date || given instanceof RegExp || ArrayBuffer.isView(given);

/** Returns what the package stores for a value. Only 32 bits count as an integer. */
function stored(value: unknown): unknown {
  if (typeof value === 'boolean' || (typeof value === 'number' && (value | 0) === value)) return BigInt(value);
  if (value instanceof Date) return value.getTime();
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  if (typeof value === 'bigint' || typeof value === 'symbol') return undefined;
  return typeof value === 'function' || (typeof value === 'object' && value !== null) ? `${value}` : value;
}

function bindingsOf(args: unknown[]): Bindings {
  const given = isValue(args[0]) ? args : (args[0] as object);
  if (Array.isArray(given)) return Array.from(given, (value, n) => [n + 1, stored(value)]);
  return Object.entries(given).map(([key, value]) => [/^\d+$/.test(key) ? +key : key, stored(value)]);
}

function valuesOf({ parameters }: Query, bindings: Bindings): unknown[] {
  const values: unknown[] = parameters.map(() => null);
  for (const [key, value] of bindings) {
    const at = typeof key === 'number' ? key - 1 : parameters.indexOf(key.replace(/^\?\d+$/, ''));
    if (value === undefined) continue;
    if (at < 0 || at >= values.length) throw failure('RANGE', 'column index out of range');
    values[at] = value;
  }
  return values;
}

/** The connection that has last written to each file. */
const writers = new Map<string, Connection>();

const takesLock = ({ verb, text, onlyReads, hasMore }: Query): boolean =>
  hasMore ||
  (verb === 'BEGIN'
    ? /IMMEDIATE|EXCLUSIVE/i.test(text)
    : !onlyReads && !/^(COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE|PRAGMA|)$/.test(verb));

/** What a database shares with its statements. */
class Line {
  connection: Connection | undefined;
  busyTimeout = 1000;
  #last: Promise<unknown> = Promise.resolve();

  /** Does some work after all earlier work. In a later task, it calls the function that the work returns. */
  add(work: () => Promise<() => void> | (() => void), owner: EventEmitter, failed: Callback | undefined): void {
    const report = (error: unknown) => () => (failed ? failed.call(owner, error) : owner.emit('error', error));
    this.#last = this.#last
      .then(work)
      .catch(report)
      .then(
        (finish) =>
          new Promise<void>((next) =>
            soon(() => {
              next();
              finish();
            }),
          ),
      );
    finishInRun(this.#last);
  }

  get open(): Connection {
    if (!this.connection) throw failure('MISUSE', 'Database is closed');
    return this.connection;
  }

  async run(query: Query, text: string, values?: unknown[]): Promise<Outcome> {
    const [connection, locks] = [this.open, this.open.path !== '' && takesLock(query)];
    // A statement that waited for the lock would block the process, and so the transaction that has it.
    for (const deadline = Date.now() + this.busyTimeout; locks; ) {
      const writer = writers.get(connection.path);
      if (writer === connection || !writer?.inTransaction) break;
      if (Date.now() >= deadline) throw failure('BUSY', 'database is locked');
      await new Promise<void>((again) => startTimer(again, 2));
    }
    this.busyTimeout = Number(/\bPRAGMA\s+busy_timeout\s*[=(]\s*(\d+)/i.exec(text)?.[1] ?? this.busyTimeout);
    try {
      return connection.run(text, values);
    } finally {
      if (locks && connection.inTransaction) writers.set(connection.path, connection);
      else if (!connection.inTransaction && writers.get(connection.path) === connection) writers.delete(connection.path);
    }
  }
}

const lines = new WeakMap<object, Line>();
/** Stands for the callback of a statement that a single call uses. That call reports its errors. */
const unchecked = (): void => {};

class Statement extends EventEmitter {
  lastID?: number;
  changes?: number;
  readonly #database: Database;
  readonly #line: Line;
  readonly #query: Query;
  #bindings: Bindings = [];
  /** The rows that get has yet to return. */
  #rest: Iterator<unknown> | undefined;
  #state: 'ready' | 'rejected' | 'finalized' = 'ready';

  constructor(
    database: Database,
    readonly sql: string,
    prepared?: Callback,
  ) {
    super();
    if (typeof sql !== 'string') throw new TypeError('SQL query expected');
    [this.#database, this.#line, this.#query] = [database, lines.get(database)!, new Query(sql)];
    if (prepared === unchecked) return;
    const prepare = () => {
      this.#state = 'rejected';
      this.#line.open.prepare(sql);
      this.#state = 'ready';
      return () => prepared?.call(this, null);
    };
    this.#line.add(prepare, this, prepared);
  }

  /** Adds a call with some values. Without any, the earlier ones stay. */
  #add(args: unknown[], done: Callback | undefined, work: () => Promise<() => void> | (() => void)): this {
    const bindings = bindingsOf(args);
    const step = () => {
      if (this.#state === 'rejected') return unchecked;
      if (this.#state === 'finalized') throw failure('MISUSE', 'Statement is already finalized');
      if (bindings.length > 0) {
        this.#rewind();
        this.#bindings = bindings;
      }
      return work();
    };
    this.#line.add(step, this, done);
    return this;
  }

  #rewind(): void {
    this.#rest?.return?.();
    this.#rest = undefined;
  }

  async #execute(): Promise<Outcome> {
    this.#rewind();
    const began = Date.now();
    this.#database.emit('trace', this.sql);
    const outcome = await this.#line.run(this.#query, this.#query.text, valuesOf(this.#query, this.#bindings));
    this.#database.emit('profile', this.sql, Date.now() - began);
    return outcome;
  }

  async #rows(most?: number): Promise<unknown[]> {
    const outcome = await this.#execute();
    return this.#line.open.rows(outcome, false, false, most);
  }

  bind(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, () => {
      valuesOf(this.#query, this.#bindings);
      return () => done?.call(this, null);
    });
  }

  run(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, async () => {
      const outcome = await this.#execute();
      this.#line.open.rows(outcome, true, false, 1); // it drops the other rows
      return () => {
        [this.lastID, this.changes] = [Number(outcome.lastId), outcome.changes];
        done?.call(this, null);
      };
    });
  }

  get(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, async () => {
      this.#rest ??= this.#line.open.iterate(await this.#execute(), false, false);
      const { value: row } = this.#rest.next();
      return () => (row ? done?.call(this, null, row) : done?.call(this, null));
    });
  }

  all(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, async () => {
      const rows = await this.#rows();
      return () => done?.call(this, null, rows);
    });
  }

  each(...args: unknown[]): this {
    const last = takeCallback(args);
    const first = takeCallback(args);
    return this.#add(args, last, async () => {
      const rows = await this.#rows();
      return () => {
        for (const row of rows) (first ?? last)?.call(this, null, row);
        if (first) last?.call(this, null, rows.length);
      };
    });
  }

  /** Gives the rows by their first column. Of two columns, it gives only the second one. */
  map(...args: unknown[]): this {
    const done = takeCallback(args)!;
    const entryOf = (row: object): unknown[] => {
      const values = Object.values(row);
      return values.length > 2 ? [values[0], row] : values;
    };
    return this.all(...args, (error: unknown, rows: object[]) =>
      error ? done(error) : done(null, Object.fromEntries(rows.map(entryOf))),
    );
  }

  reset(done?: Callback): this {
    return this.#add([], done, () => {
      this.#rewind();
      return () => done?.call(this, null);
    });
  }

  finalize(done?: Callback): Database {
    this.#add([], done, () => {
      this.#rewind();
      this.#state = 'finalized';
      return () => done?.call(this);
    });
    return this.#database;
  }
}

class Database extends EventEmitter {
  readonly mode: number;
  readonly #line = new Line();

  constructor(
    readonly filename: string,
    ...rest: unknown[]
  ) {
    super();
    if (typeof filename !== 'string') throw new TypeError('String expected');
    const done = takeCallback(rest);
    this.mode = typeof rest[0] === 'number' ? rest[0] : modes.OPEN_READWRITE | modes.OPEN_CREATE | modes.OPEN_FULLMUTEX;
    lines.set(this, this.#line);
    const open = () => {
      try {
        this.#line.connection = new Connection(
          flavor,
          filename,
          !(this.mode & modes.OPEN_READWRITE),
          !(this.mode & modes.OPEN_CREATE),
        );
      } catch (error) {
        throw failure('CANTOPEN', (error as Error).message);
      }
      return () => {
        done?.call(this, null);
        this.emit('open');
      };
    };
    this.#line.add(open, this, done);
  }

  get open(): boolean {
    return this.#line.connection !== undefined;
  }

  prepare(sql: string, ...args: unknown[]): Statement {
    const done = takeCallback(args);
    const statement = new Statement(this, sql, done && ((error) => error && done(error)));
    return done ? statement.bind(...args, done) : args.length > 0 ? statement.bind(...args) : statement;
  }

  exec(sql: string, done?: Callback): this {
    if (typeof sql !== 'string') throw new TypeError('Argument 0 must be a string');
    const work = async () => {
      this.#line.open.rows(await this.#line.run(new Query(sql), sql), true, false, 1);
      return () => done?.call(this, null);
    };
    this.#line.add(work, this, done);
    return this;
  }

  wait(done?: Callback): this {
    this.#line.add(() => () => done?.call(this, null), this, done);
    return this;
  }

  close(done?: Callback): this {
    const work = () => {
      this.#line.open.disconnect();
      this.#line.connection = undefined;
      return () => {
        done?.call(this, null);
        this.emit('close');
      };
    };
    this.#line.add(work, this, done);
    return this;
  }

  serialize(calls?: Callback): this {
    calls?.call(this);
    return this;
  }

  parallelize(calls?: Callback): this {
    return this.serialize(calls);
  }

  configure(option: string, value: unknown): this {
    if (option === 'busyTimeout') return this.exec(`PRAGMA busy_timeout = ${Math.trunc(value as number)}`);
    return option === 'trace' || option === 'profile' ? this : lacking(`the option ${option}`);
  }

  /** No statement runs while the program does. */
  interrupt(): this {
    return this;
  }
}

type Methods = Record<string, Callback>;
const methods = Database.prototype as unknown as Methods;

for (const name of ['run', 'get', 'all', 'each', 'map']) {
  methods[name] = function (this: Database, sql: string, ...args: unknown[]) {
    const statement = new Statement(this, sql, unchecked);
    (statement as unknown as Methods)[name](...args);
    return name === 'get' ? statement.finalize() : this;
  };
}
for (const name of ['backup', 'loadExtension']) methods[name] = () => lacking(`${name}()`);
for (const name of ['on', 'addListener']) {
  methods[name] = function (this: Database, type: string, listener: Callback) {
    return type === 'change' ? lacking('the event change') : EventEmitter.prototype.on.call(this, type, listener);
  };
}

const opened: Record<string, Database | undefined> = {};

function openOnce(filename: string, ...rest: unknown[]): Database {
  if (filename === '' || filename === ':memory:') return new Database(filename, ...rest);
  const file = resolve(filename);
  opened[file]?.wait(takeCallback(rest));
  opened[file] ??= new Database(file, ...rest);
  return opened[file];
}

const sqlite3 = {
  ...{ ...modes, ...Object.fromEntries(results.map((name, code) => [name, code])), Database, Statement },
  cached: { Database: openOnce, objects: opened },
  verbose: (): object => sqlite3,
};

export default sqlite3;
