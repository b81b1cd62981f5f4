// What node:sqlite, better-sqlite3 and sqlite3 share.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { bytesOf } from '../core/idl';
import { cleanups, inHandler } from '../core/run';
import { settled } from '../fs/host';
import { refuseKeyIn } from './encryption';
import { Query } from './query';
import { drop, dropWith } from './rest';

/** A value for the host. An integer has its upper and its lower 32 bits. */
type Bound = null | number | string | Uint8Array | [number, number];
/** A value of the host. A number is an integer, and a blob is in base64. */
type Cell = null | number | string | { integer?: string; real?: number; blob?: string };

export interface Outcome {
  /** The statement waits for the function with this declaration, and these arguments. */
  question?: [string, ...Cell[]];
  failure?: [message: string, code: number, name: string];
  inTransaction: boolean;
  columns: [name: string, type: string][];
  cells: Cell[];
  /** The number under which the host keeps further cells, or 0. */
  rest: number;
  changes: number;
  /** Those of the last statement that changes rows, which may be an earlier one. */
  lastChanges: number;
  lastId: string;
}

declare module '../core/host' {
  interface Host {
    sqliteOpen(path: string, create: boolean, driver: string, sharedName: string): number;
    sqliteRun(connection: number, text: string, values: Bound[], readOnly: boolean, functions: string): Outcome;
    sqliteAnswer(connection: number, result: Bound[]): Outcome;
    sqliteNext(result: number): [cells: Cell[], rest: number];
    sqliteVacuumInto(connection: number, path: string, functions: string): string;
    sqliteClose(connection: number): void;
  }
}

/** What differs between the APIs. */
export interface Flavor {
  /** Selects the defaults of a connection in internal/sqlitedriver. */
  driver: string;
  failure(message: string, code: number, name: string): Error;
  unbindable(value: unknown, position: number): Error;
  blob(bytes: Uint8Array): Uint8Array;
  /** Converts an integer that no number holds exactly. */
  unsafe(digits: string): number;
  rowPrototype: object | null;
  /** Connections can share a database in memory, through a URI with cache=shared. */
  sharesMemory: boolean;
}

/** The connections that the host has. Those of a script that is no process end with each run. */
const connected = new Set<Connection>();
cleanups.push(() => {
  for (const connection of connected) connection.disconnect();
});

const mostCached = 500;
const vacuumInto = /^\s*VACUUM\s+(main\s+)?INTO\b/i;

const pathOf = (file: string) => settled(file.replace(/^file:([^?]*).*/, '$1'));
/** Reports whether a file name is a URI with an option, such as mode=ro. */
const hasOption = (file: string, option: string): boolean =>
  file.startsWith('file:') && (file.split('?')[1] ?? '').split('&').includes(option);

/** What a query says about a column of its result. The last four are null for an expression. */
type Column = Record<'name' | 'column' | 'table' | 'database' | 'type', string | null>;

export class Connection {
  inTransaction = false;
  /** It is empty for a database in memory. */
  readonly path: string;
  /** The name under which other connections find that database in memory, or ''. */
  readonly #sharedName: string;
  #handle: number | undefined;
  /** The pragmas of a script's top level, which each run repeats. */
  readonly #settings: string[] = [];
  readonly #functions = new Map<string, [Callback, bigints: boolean]>();
  #declared = '';
  /** The queries that the database has accepted. */
  readonly #prepared = new Map<string, Query>();

  constructor(
    private readonly flavor: Flavor,
    file: string,
    private readOnly: boolean,
    private mustExist = readOnly,
  ) {
    refuseKeyIn(file);
    this.path = file === '' || /^(file:)?:memory:|[?&]mode=memory/.test(file) ? '' : pathOf(file);
    this.#sharedName = this.path === '' && flavor.sharesMemory && hasOption(file, 'cache=shared') ? pathOf(file) : '';
    this.readOnly ||= hasOption(file, 'mode=ro');
    this.mustExist ||= this.readOnly || hasOption(file, 'mode=rw');
    if (inHandler()) this.#connect();
  }

  #connect(): number {
    if (this.#handle === undefined) {
      this.#handle = host.sqliteOpen(this.path, !this.mustExist, this.flavor.driver, this.#sharedName);
      connected.add(this);
      for (const setting of this.#settings) this.run(setting);
    }
    return this.#handle;
  }

  disconnect(): void {
    if (this.#handle !== undefined) host.sqliteClose(this.#handle);
    [this.#handle, this.inTransaction] = [undefined, false];
    connected.delete(this);
  }

  /** Returns a query, or throws if the database would reject it. */
  prepare(text: string): Query {
    const known = this.#prepared.get(text);
    if (known) return known;
    const query = new Query(text);
    if (!(query.isAboutRows || query.isUnknown) || !inHandler()) return query;
    this.run(
      `EXPLAIN QUERY PLAN ${query.text}`,
      query.parameters.map(() => null),
    );
    if (this.#prepared.size === mostCached) this.#prepared.clear();
    this.#prepared.set(text, query);
    return query;
  }

  /** Sets how many milliseconds a process waits for other writers, if the program has said that. */
  setTimeout(timeout: number | undefined): void {
    if (timeout !== undefined) this.run(`PRAGMA busy_timeout = ${Math.trunc(timeout)}`);
  }

  /** Outside of defensive mode, a program can edit the schema. */
  setDefensive(on: boolean): void {
    this.run(`PRAGMA wasmatrix_as_${on ? 'defensive' : 'unsafe'}`);
  }

  /** Runs statements. The values are those of the parameters, in the order of their numbers. */
  run(text: string, values: unknown[] = []): Outcome {
    if (!inHandler() && /^\s*PRAGMA\s([^;]+=[^;]+|wasmatrix_as_\w+);?\s*$/i.test(text)) {
      this.#settings.push(text);
      return { inTransaction: false, columns: [], cells: [], rest: 0, changes: 0, lastChanges: 0, lastId: '0' };
    }
    const handle = this.#connect();
    if (vacuumInto.test(text) && !new Query(text).hasMore) return this.#vacuumInto(handle, text, values);
    let outcome = host.sqliteRun(handle, text, values.map(this.#bind, this), this.readOnly, this.#declared);
    const thrown: unknown[] = [];
    while (outcome.question) outcome = host.sqliteAnswer(handle, this.#answer(outcome.question, thrown));
    this.inTransaction = outcome.inTransaction;
    if (outcome.failure) throw thrown.length > 0 ? thrown[0] : this.flavor.failure(...outcome.failure);
    dropWith(outcome, outcome.rest);
    return outcome;
  }

  /** The voters have no files of the script, so they make a copy that the host fetches. */
  #vacuumInto(handle: number, text: string, values: unknown[]): Outcome {
    const [file] = this.run(text.replace(vacuumInto, 'SELECT'), values).cells;
    const failure = (message: string) => this.flavor.failure(message, 1, 'SQLITE_ERROR');
    if (typeof file !== 'string') throw failure('non-text filename');
    const outcome = this.run('PRAGMA wasmatrix_vacuum');
    const why = host.sqliteVacuumInto(handle, pathOf(file), this.#declared);
    if (why === '') return { ...outcome, columns: [], cells: [] };
    this.run('SELECT wasmatrix_vacuumed(-1)');
    throw failure(why);
  }

  #answer([declaration, ...cells]: [string, ...Cell[]], thrown: unknown[]): Bound[] {
    try {
      const [f, bigints] = this.#functions.get(declaration.trim())!;
      return [this.#bind(f(...cells.map((cell) => this.value(cell, bigints))) ?? null, 0)];
    } catch (error) {
      thrown.push(error);
      return [null, 'the function has thrown'];
    }
  }

  define(name: string, f: Callback, { varargs = false, deterministic = false, directOnly = false }, bigints: boolean): void {
    const signature = `${JSON.stringify(name)} ${varargs ? -1 : f.length} `;
    for (const line of this.#functions.keys()) {
      if (line.startsWith(signature)) this.#functions.delete(line);
    }
    this.#functions.set(`${signature}${Boolean(deterministic)}${directOnly ? ' direct' : ''}`, [f, bigints]);
    this.#declared = [...this.#functions.keys()].map((line) => `${line}\n`).join('');
  }

  #bind(value: unknown, index: number): Bound {
    if (value === null || typeof value === 'string' || typeof value === 'number') return value;
    if (ArrayBuffer.isView(value)) return bytesOf('a blob', value);
    if (typeof value === 'bigint' && BigInt.asIntN(64, value) === value)
      return [Number(value >> 32n), Number(value & 0xffffffffn)];
    throw this.flavor.unbindable(value, index + 1);
  }

  value(cell: Cell, bigints: boolean): unknown {
    if (typeof cell === 'number') return bigints ? BigInt(cell) : cell;
    if (typeof cell !== 'object' || cell === null) return cell;
    if (cell.integer) return bigints ? BigInt(cell.integer) : this.flavor.unsafe(cell.integer);
    return cell.real ?? this.flavor.blob(Uint8Array.fromBase64(cell.blob!));
  }

  /** Returns the rows of an outcome, as objects or arrays. `most` may be 1 for only the first. */
  rows(outcome: Outcome, arrays: boolean, bigints: boolean, most = Infinity): unknown[] {
    if (outcome.rest !== 0 && most > 1) return [...this.iterate(outcome, arrays, bigints)];
    drop(outcome.rest);
    return this.#rowsOfPart(outcome, arrays, bigints, most);
  }

  *iterate(outcome: Outcome, arrays: boolean, bigints: boolean): Generator<unknown> {
    try {
      for (;;) {
        yield* this.#rowsOfPart(outcome, arrays, bigints, Infinity);
        if (outcome.rest === 0) return;
        [outcome.cells, outcome.rest] = host.sqliteNext(outcome.rest);
      }
    } finally {
      drop(outcome.rest);
    }
  }

  #rowsOfPart({ columns, cells }: Outcome, arrays: boolean, bigints: boolean, most: number): unknown[] {
    const keys = columns.map(([name], n) => (arrays ? n : name));
    const rows = [];
    for (let at = 0; at < cells.length && rows.length < most; ) {
      const row = arrays ? [] : Object.create(this.flavor.rowPrototype);
      for (let n = 0; n < keys.length; n++) {
        const cell = cells[at++];
        row[keys[n]] = bigints || typeof cell === 'object' ? this.value(cell, bigints) : cell;
      }
      rows.push(row);
    }
    return rows;
  }

  /** Describes the columns of a query without changing anything. */
  columns(query: Query): Column[] {
    return (this.#describe(query) ?? this.#probe(query)).map(([name, type, column, table, database]) =>
      Object.assign(Object.create(this.flavor.rowPrototype), {
        name,
        column: column || null,
        table: table || null,
        database: database || null,
        type: type || null,
      }),
    );
  }

  #describe(query: Query): string[][] | undefined {
    if (!query.isAboutRows) return undefined;
    try {
      return JSON.parse(this.run('SELECT wasmatrix_columns(?)', [query.text]).cells[0] as string);
    } catch {
      return undefined; // the probe reports the error
    }
  }

  /** Returns the names and types of the columns, from a run without rows. */
  #probe(query: Query): string[][] {
    const probe = query.forColumns();
    if (!probe) return [];
    const nulls = probe.parameters.map(() => null);
    return this.run(probe.text, nulls).columns;
  }
}
