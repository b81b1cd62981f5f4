// node:sqlite.

import type { Callback } from '../core/context';
import { textOf } from '../fs/host';
import { checkFunction, checkString, nodeError } from '../node/errors';
import { lacks } from '../node/lacking';
import { Connection, type Flavor, type Outcome } from './connection';
import type { Query } from './query';

const reasons: Record<number, string | undefined> = {
  5: 'database is locked',
  8: 'attempt to write a readonly database',
  19: 'constraint failed',
  25: 'column index out of range',
};

const flavor: Flavor = {
  driver: 'node_sqlite',
  failure: (message, errcode) =>
    Object.assign(nodeError(Error, 'ERR_SQLITE_ERROR', message), {
      errcode,
      errstr: reasons[errcode & 0xff] ?? 'SQL logic error',
    }),
  unbindable: (value, position) =>
    typeof value === 'bigint'
      ? nodeError(TypeError, 'ERR_INVALID_ARG_VALUE', 'BigInt value is too large to bind.')
      : nodeError(TypeError, 'ERR_INVALID_ARG_TYPE', `Provided value cannot be bound to SQLite parameter ${position}.`),
  blob: (bytes) => bytes,
  unsafe(digits): never {
    throw nodeError(RangeError, 'ERR_OUT_OF_RANGE', `Value is too large to be represented as a JavaScript number: ${digits}`);
  },
  rowPrototype: null,
  sharesMemory: true,
};

const invalidState = (message: string): Error => nodeError(Error, 'ERR_INVALID_STATE', message);

type Flag =
  | 'open'
  | 'readOnly'
  | 'enableForeignKeyConstraints'
  | 'enableDoubleQuotedStringLiterals'
  | 'readBigInts'
  | 'returnArrays'
  | 'defensive';
type Options = Partial<Record<Flag | 'allowBareNamedParameters' | 'allowUnknownNamedParameters', boolean>> & { timeout?: number };

class StatementSync {
  readonly #connection: () => Connection;
  readonly #query: Query;
  readonly #options: Options;

  constructor(
    connection: () => Connection,
    readonly sourceSQL: string,
    options: Options,
  ) {
    [this.#connection, this.#query, this.#options] = [connection, connection().prepare(sourceSQL), options];
  }

  #run(args: unknown[]): Outcome {
    const { parameters, text } = this.#query;
    const named = typeof args[0] === 'object' && args[0] !== null && !ArrayBuffer.isView(args[0]) ? (args.shift() as object) : {};
    const values = parameters.map((name) => (name === '' && args.length > 0 ? args.shift() : null));
    if (args.length > 0) throw flavor.failure(reasons[25]!, 25, '');
    for (const [key, value] of Object.entries(named)) {
      const at = parameters.findIndex(
        (name) => name === key || (this.#options.allowBareNamedParameters !== false && name.slice(1) === key),
      );
      if (at >= 0) values[at] = value;
      else if (!this.#options.allowUnknownNamedParameters) throw invalidState(`Unknown named parameter '${key}'`);
    }
    return this.#connection().run(text, values);
  }

  #rows(args: unknown[], most?: number): unknown[] {
    return this.#connection().rows(
      this.#run(args),
      Boolean(this.#options.returnArrays),
      Boolean(this.#options.readBigInts),
      most,
    );
  }

  all(...args: unknown[]): unknown[] {
    return this.#rows(args);
  }

  get(...args: unknown[]): unknown {
    return this.#rows(args, 1)[0];
  }

  *iterate(...args: unknown[]): Generator<unknown> {
    yield* this.#connection().iterate(this.#run(args), Boolean(this.#options.returnArrays), Boolean(this.#options.readBigInts));
  }

  run(...args: unknown[]): object {
    const [{ lastChanges, lastId }, convert] = [this.#run(args), this.#options.readBigInts ? BigInt : Number];
    return { changes: convert(lastChanges), lastInsertRowid: convert(lastId) };
  }

  columns(): object[] {
    return this.#connection().columns(this.#query);
  }

  setReadBigInts(on: boolean): void {
    this.#options.readBigInts = on;
  }

  setReturnArrays(on: boolean): void {
    this.#options.returnArrays = on;
  }

  setAllowBareNamedParameters(on: boolean): void {
    this.#options.allowBareNamedParameters = on;
  }

  setAllowUnknownNamedParameters(on: boolean): void {
    this.#options.allowUnknownNamedParameters = on;
  }
}

const lackLimits = lacks('sqlite', 'limits').limits;

class DatabaseSync {
  readonly #file: string;
  readonly #options: Options;
  #opened: Connection | undefined;

  constructor(path: unknown, options: Options = {}) {
    [this.#file, this.#options] = [textOf(path), options];
    if (Object(options).limits) lackLimits();
    if (options.open !== false) this.open();
  }

  get #connection(): Connection {
    if (!this.#opened) throw invalidState('database is not open');
    return this.#opened;
  }

  get [Symbol.for('sqlite-type')](): string {
    return 'node:sqlite';
  }

  get isOpen(): boolean {
    return this.#opened !== undefined;
  }

  get isTransaction(): boolean {
    return this.#connection.inTransaction;
  }

  open(): void {
    if (this.#opened) throw invalidState('database is already open');
    this.#opened = new Connection(flavor, this.#file, Boolean(this.#options.readOnly));
    this.#opened.setTimeout(this.#options.timeout);
    if (this.#options.enableForeignKeyConstraints === false) this.exec('PRAGMA foreign_keys = OFF');
    if (this.#options.enableDoubleQuotedStringLiterals) this.exec('PRAGMA lenient_syntax = ON');
    if (this.#options.defensive) this.enableDefensive(true);
  }

  enableDefensive(on: boolean): void {
    this.#connection.setDefensive(on);
  }

  close(): void {
    this.#connection.disconnect();
    this.#opened = undefined;
  }

  [Symbol.dispose ?? Symbol.for('Symbol.dispose')](): void {
    if (this.isOpen) this.close();
  }

  location(): string | null {
    return this.#connection.path || null;
  }

  exec(text: string): void {
    checkString('sql', text);
    this.#connection.run(text);
  }

  prepare(text: string, options?: Options): StatementSync {
    checkString('sql', text);
    return new StatementSync(() => this.#connection, text, { ...this.#options, ...options });
  }

  function(name: string, ...rest: unknown[]): void {
    const [f, options] = [rest.pop() as Callback, Object(rest[0])];
    checkFunction('function', f);
    this.#connection.define(name, f, options, Boolean(options.useBigIntArguments));
  }
}

Object.assign(
  DatabaseSync.prototype,
  lacks('sqlite', 'aggregate applyChangeset createSession createTagStore enableLoadExtension loadExtension setAuthorizer'),
);
Object.defineProperty(DatabaseSync.prototype, 'limits', { get: lackLimits });

export default { DatabaseSync, StatementSync, constants: {}, ...lacks('sqlite', 'backup') };
