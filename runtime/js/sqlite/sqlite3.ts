// The API of the package sqlite3.

import { type Callback, carry } from '../core/context';
import { nextTick } from '../core/ticks';
import { startTimer } from '../core/timers';
import { wrap } from '../node/buffer';
import { EventEmitter } from '../node/events';
import { resolve } from '../node/path';
import { Connection, type Flavor, type Outcome } from './connection';
import { type Bindings, bindingsOf, valuesOf } from './parameters';
import { Query, statementsIn } from './query';
import { Line, nextNumber, Schedule, type Work } from './schedule';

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
  sharesMemory: true,
};

function lacking(name: string): never {
  throw new TypeError(`wasmatrix's replicated databases lack ${name} of sqlite3`);
}

/** Removes the last argument if it is a function. */
const takeCallback = (args: unknown[]): Callback | undefined =>
  typeof args.at(-1) === 'function' ? carry(args.pop() as Callback) : undefined;

function report(error: unknown, owner: EventEmitter, done: Callback | undefined): void {
  if (done) done.call(owner, error);
  else owner.emit('error', error);
}

/** Some work, which returns the function that calls the program back. */
type Step = () => Promise<() => void> | (() => void);

/** Gives the error of a step to a callback, or else to the listeners of its owner. */
const reporting =
  (step: Step, owner: EventEmitter, done: Callback | undefined): Work =>
  async () => {
    try {
      return await step();
    } catch (error) {
      return () => report(error, owner, done);
    }
  };

/** The connection that has last written to each file. */
const writers = new Map<string, Connection>();

/** What a database shares with its statements. */
class Session {
  readonly schedule = new Schedule();
  connection: Connection | undefined;
  hasOpened = false;
  busyTimeout = 1000;
  /** Which of the events trace and profile the program has asked for. */
  readonly events = new Set<string>();
  /** The events that precede the next callback. */
  readonly #seen: [event: string, ...unknown[]][] = [];

  constructor(readonly database: Database) {}

  get open(): Connection {
    if (!this.connection) throw failure('MISUSE', 'Database handle is closed');
    return this.connection;
  }

  /** Calls begin when it is the turn of a call. */
  request(exclusive: boolean, done: Callback | undefined, begin: (number: number) => void, refused?: () => void): void {
    const number = nextNumber();
    const refuse = (message: string): void => {
      refused?.();
      // If the database has failed to open, the package reports nothing more, and so doesn't end the process.
      if (done || this.hasOpened) report(failure('MISUSE', message), this.database, done);
    };
    this.schedule.request({ number, exclusive, begin: () => begin(number), refuse });
  }

  /** Adds a call of the database that has one step. */
  call(exclusive: boolean, done: Callback | undefined, step: Step): void {
    this.request(exclusive, done, (number) => this.add(number, reporting(step, this.database, done)));
  }

  add(number: number, work: Work, after?: () => void): void {
    const withEvents: Work = async () => {
      const callBack = await work();
      return () => {
        for (const [event, ...details] of this.#seen.splice(0)) this.database.emit(event, ...details);
        callBack();
      };
    };
    this.schedule.add(number, this.events.size > 0 ? withEvents : work, after);
  }

  async run(query: Query, text: string, values?: unknown[]): Promise<Outcome> {
    const [connection, locks] = [this.open, this.open.path !== '' && (query.hasMore || query.takesLock)];
    // A statement that waited for the lock would block the process, and so the transaction that has it.
    for (const deadline = Date.now() + this.busyTimeout; locks; ) {
      const writer = writers.get(connection.path);
      if (writer === connection || !writer?.inTransaction) break;
      if (Date.now() >= deadline) throw failure('BUSY', 'database is locked');
      await new Promise<void>((again) => startTimer(again, 2));
    }
    this.busyTimeout = Number(/\bPRAGMA\s+busy_timeout\s*[=(]\s*(\d+)/i.exec(text)?.[1] ?? this.busyTimeout);
    try {
      const began = Date.now();
      const outcome = connection.run(text, values);
      if (this.events.size > 0) this.#note(text, values, Date.now() - began);
      return outcome;
    } finally {
      if (locks && connection.inTransaction) writers.set(connection.path, connection);
      else if (!connection.inTransaction && writers.get(connection.path) === connection) writers.delete(connection.path);
    }
  }

  #note(text: string, values: unknown[] | undefined, milliseconds: number): void {
    for (const query of statementsIn(text)) {
      if (this.events.has('trace')) this.#seen.push(['trace', query.withValues(values ?? [])]);
      if (this.events.has('profile')) this.#seen.push(['profile', query.text, milliseconds]);
    }
  }
}

const sessions = new WeakMap<object, Session>();
/** Marks a statement that a single call uses. It is prepared when it runs, which saves a round trip. */
const once = Symbol('once');

interface StatementCall {
  readonly number: number;
  readonly done: Callback | undefined;
  /** It is undefined for finalize. */
  readonly work?: Work;
}

class Statement extends EventEmitter {
  declare lastID?: number;
  declare changes?: number;
  readonly #session: Session;
  readonly #query: Query;
  readonly #calls = new Line<StatementCall>();
  #bindings: Bindings = [];
  /** The rows that get has yet to return. */
  #rest: Iterator<unknown> | undefined;
  #state: 'busy' | 'ready' | 'rejected' | 'finalized' = 'busy';

  constructor(
    database: Database,
    readonly sql: string,
    prepared?: Callback,
    use?: typeof once,
  ) {
    super();
    if (typeof sql !== 'string') throw new TypeError('SQL query expected');
    const session = sessions.get(database)!;
    [this.#session, this.#query] = [session, new Query(sql)];
    const prepare = () => {
      this.#state = 'rejected';
      session.open.prepare(sql);
      this.#state = 'busy';
      return () => prepared?.call(this, null);
    };
    const begin = (number: number) =>
      use === once ? this.#proceed() : session.add(number, reporting(prepare, this, prepared), () => this.#proceed());
    session.request(false, prepared, begin, () => (this.#state = 'rejected'));
  }

  /** A statement runs one call at a time. Its calls don't wait for those of the database. */
  #enqueue(done: Callback | undefined, work?: Work): void {
    if (this.#state === 'rejected') return;
    this.#calls.add({ number: nextNumber(), done, work });
    if (this.#state !== 'busy') this.#proceed();
  }

  #proceed(): void {
    if (this.#state === 'busy') this.#state = 'ready';
    while (this.#state === 'ready' || this.#state === 'finalized') {
      const call = this.#calls.take();
      if (!call) return;
      if (this.#state === 'finalized') report(failure('MISUSE', 'Statement is already finalized'), this, call.done);
      else if (call.work) {
        this.#state = 'busy';
        this.#session.add(call.number, call.work, () => this.#proceed());
      } else {
        this.#rewind();
        this.#state = 'finalized';
        call.done?.call(this);
      }
    }
  }

  /** Adds a call with some values. Without any, the earlier ones stay. */
  #add(args: unknown[], done: Callback | undefined, step: Step): this {
    const bindings = bindingsOf(args);
    const bindFirst = () => {
      if (bindings.length > 0) {
        this.#rewind();
        this.#bindings = bindings;
      }
      return step();
    };
    this.#enqueue(done, reporting(bindFirst, this, done));
    return this;
  }

  #rewind(): void {
    this.#rest?.return?.();
    this.#rest = undefined;
  }

  #values(): unknown[] {
    const values = valuesOf(this.#query, this.#bindings);
    if (!values) throw failure('RANGE', 'column index out of range');
    return values;
  }

  #execute(): Promise<Outcome> {
    this.#rewind();
    return this.#session.run(this.#query, this.#query.text, this.#values());
  }

  async #allRows(): Promise<unknown[]> {
    const rows = this.#session.open.rows(await this.#execute(), false, false);
    this.#rest = [].values();
    return rows;
  }

  bind(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, () => {
      this.#values();
      return () => done?.call(this, null);
    });
  }

  run(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, async () => {
      const outcome = await this.#execute();
      this.#rest = this.#session.open.iterate(outcome, false, false);
      this.#rest.next();
      return () => {
        [this.lastID, this.changes] = [Number(outcome.lastId), outcome.lastChanges];
        done?.call(this, null);
      };
    });
  }

  get(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, async () => {
      this.#rest ??= this.#session.open.iterate(await this.#execute(), false, false);
      const { value: row } = this.#rest.next();
      return () => (row ? done?.call(this, null, row) : done?.call(this, null));
    });
  }

  all(...args: unknown[]): this {
    const done = takeCallback(args);
    return this.#add(args, done, async () => {
      const rows = await this.#allRows();
      return () => done?.call(this, null, rows);
    });
  }

  each(...args: unknown[]): this {
    const last = takeCallback(args);
    const first = takeCallback(args);
    const [onRow, completed] = first ? [first, last] : [last, undefined];
    return this.#add(args, last, async () => {
      let rows: unknown[] = [];
      let failed: unknown;
      try {
        rows = await this.#allRows();
      } catch (error) {
        this.#session.open.prepare(this.sql); // a mistake in the text goes to the last callback instead
        failed = error;
      }
      return () => {
        if (failed) report(failed, this, onRow);
        for (const row of rows) onRow?.call(this, null, row);
        completed?.call(this, null, rows.length);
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

  reset(callback?: Callback): this {
    const done = carry(callback);
    return this.#add([], done, () => {
      this.#rewind();
      return () => done?.call(this, null);
    });
  }

  finalize(done?: Callback): Database {
    this.#enqueue(carry(done));
    return this.#session.database;
  }
}

function connect(filename: string, mode: number): Connection {
  const shares = mode & modes.OPEN_SHAREDCACHE && filename.startsWith('file:');
  const file = shares ? `${filename}${filename.includes('?') ? '&' : '?'}cache=shared` : filename;
  return new Connection(flavor, file, !(mode & modes.OPEN_READWRITE), !(mode & modes.OPEN_CREATE));
}

/** Returns a callback that passes on only errors. */
const onlyErrors = (done: unknown): Callback | undefined =>
  typeof done === 'function' ? carry((error: unknown) => error && done(error)) : undefined;

class Database extends EventEmitter {
  readonly mode: number;
  readonly #session = new Session(this);

  constructor(
    readonly filename: string,
    ...rest: unknown[]
  ) {
    super();
    if (typeof filename !== 'string') throw new TypeError('String expected');
    const [done, session] = [takeCallback(rest), this.#session];
    this.mode = typeof rest[0] === 'number' ? rest[0] : modes.OPEN_READWRITE | modes.OPEN_CREATE | modes.OPEN_FULLMUTEX;
    sessions.set(this, session);
    session.add(nextNumber(), async () => {
      try {
        session.connection = connect(filename, this.mode);
      } catch (error) {
        return () => {
          session.schedule.state = 'closed';
          report(failure('CANTOPEN', (error as Error).message), this, done);
        };
      }
      return () => {
        [session.schedule.state, session.hasOpened] = ['open', true];
        done?.call(this, null);
        this.emit('open');
      };
    });
  }

  get open(): boolean {
    return this.#session.schedule.state === 'open';
  }

  prepare(sql: string, ...args: unknown[]): Statement {
    const statement = new Statement(this, sql, onlyErrors(args.at(-1)));
    return args.length > 0 ? statement.bind(...args) : statement;
  }

  exec(sql: string, callback?: Callback): this {
    if (typeof sql !== 'string') throw new TypeError('Argument 0 must be a string');
    const [done, session] = [carry(callback), this.#session];
    session.call(true, done, async () => {
      session.open.rows(await session.run(new Query(sql), sql), true, false, 1);
      return () => done?.call(this, null);
    });
    return this;
  }

  wait(callback?: Callback): this {
    const done = carry(callback);
    this.#session.request(true, done, () => done?.call(this, null));
    return this;
  }

  close(callback?: Callback): this {
    const [done, session] = [carry(callback), this.#session];
    session.call(true, done, () => {
      session.open.disconnect();
      session.connection = undefined;
      return () => {
        session.schedule.state = 'closed';
        done?.call(this, null);
        this.emit('close');
      };
    });
    return this;
  }

  serialize(calls?: Callback): this {
    return this.#withOrder(true, calls);
  }

  parallelize(calls?: Callback): this {
    return this.#withOrder(false, calls);
  }

  #withOrder(serial: boolean, calls: Callback | undefined): this {
    const { schedule } = this.#session;
    const before = schedule.serial;
    schedule.serial = serial;
    if (calls) {
      calls.call(this);
      schedule.serial = before;
    }
    return this;
  }

  configure(option: string, value: unknown): this {
    const session = this.#session;
    if (option === 'trace' || option === 'profile') session.events[value === false ? 'delete' : 'add'](option);
    else if (option === 'busyTimeout') this.run(`PRAGMA busy_timeout = ${Math.trunc(value as number)}`);
    else lacking(option === 'change' ? 'the event change' : `the option ${option}`);
    return this;
  }

  /** No statement runs while the program does. */
  interrupt(): this {
    return this;
  }

  declare run: Callback;
}

type Methods = Record<string, Callback>;
const methods = Database.prototype as unknown as Methods;

for (const name of ['run', 'get', 'all', 'each', 'map']) {
  methods[name] = function (this: Database, sql: string, ...args: unknown[]) {
    const statement = new Statement(this, sql, onlyErrors(args.at(-1)), once);
    (statement as unknown as Methods)[name](...args);
    return statement.finalize();
  };
}
for (const name of ['backup', 'loadExtension']) methods[name] = () => lacking(`${name}()`);
for (const name of ['on', 'addListener', 'removeListener', 'removeAllListeners']) {
  methods[name] = function (this: Database, ...args: [string]) {
    (EventEmitter.prototype as unknown as Methods)[name].apply(this, args);
    const [event] = args;
    const wanted = event !== undefined && this.listenerCount(event) > 0;
    return event === 'trace' || event === 'profile' || (event === 'change' && wanted) ? this.configure(event, wanted) : this;
  };
}

const opened: Record<string, Database | undefined> = {};

function openOnce(filename: string, ...rest: unknown[]): Database {
  if (filename === '' || filename === ':memory:') return new Database(filename, ...rest);
  const file = resolve(filename);
  const database = opened[file];
  if (!database) {
    opened[file] = new Database(file, ...rest);
    return opened[file];
  }
  const done = takeCallback(rest);
  const callBack = () => done?.call(database, null);
  if (database.open) nextTick(callBack);
  else database.once('open', callBack);
  return database;
}

const sqlite3 = {
  ...{ ...modes, ...Object.fromEntries(results.map((name, code) => [name, code])), Database, Statement },
  ...{ VERSION: '3.55.0', VERSION_NUMBER: 3055000 },
  cached: { Database: openOnce, objects: opened },
  verbose: (): object => sqlite3,
};

export default sqlite3;
