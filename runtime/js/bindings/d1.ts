// D1, over a replicated database. Each call is one transaction.

import { host } from '../core/host';
import { redeemNow, type Ticketed, withResult } from './overlap';

type Value = null | number | string | Uint8Array;
type Row = Record<string, unknown>;
type Form = 'objects' | 'first' | 'arrays';
type Outcome = [rows: unknown[], count: number, changes: number, lastRowId: number, microseconds: number, changed: boolean];
type Answer = Outcome[] | { error: string; failed: number };

declare module '../core/host' {
  interface Host {
    d1Run(database: string, form: Form, queries: (string | Value[])[]): Ticketed<Answer>;
  }
}

interface D1Result {
  success: true;
  meta: object;
  results: unknown[];
}

function failure(kind: string, text: string, cause = text): Error {
  return new Error(`${kind}: ${text}`, { cause: new Error(cause) });
}

function outcomesOf(answer: Answer): Outcome[] {
  if ('error' in answer) throw failure('D1_ERROR', answer.error);
  return answer;
}

function resultOf(database: string, [results, count, changes, lastRowId, microseconds, changed]: Outcome): D1Result {
  const duration = microseconds / 1000;
  const meta = {
    served_by: 'wasmatrix',
    served_by_primary: true,
    duration,
    timings: { sql_duration_ms: duration },
    changes,
    last_row_id: lastRowId,
    changed_db: changed,
    rows_read: count,
    rows_written: changes,
    // It takes a query of its own, and few apps read it.
    get size_after(): unknown {
      const size = 'SELECT page_count * page_size AS size FROM pragma_page_count, pragma_page_size';
      return (outcomesOf(redeemNow(host.d1Run(database, 'first', [size, []])))[0]![0][0] as Row).size;
    },
  };
  return { success: true, meta, results };
}

function onlyResultOf(answer: Answer, database: string): D1Result {
  return resultOf(database, outcomesOf(answer)[0]!);
}

function firstOf(answer: Answer, column?: string): unknown {
  const row = outcomesOf(answer)[0]![0][0] as Row | undefined;
  if (row === undefined) return null;
  if (column === undefined) return row;
  if (row[column] === undefined) throw failure('D1_COLUMN_NOTFOUND', `Column not found (${column})`, 'Column not found');
  return row[column];
}

function arraysOf(answer: Answer, withNames?: boolean): unknown[] {
  const [rows] = outcomesOf(answer)[0]!;
  if (!withNames) rows.shift();
  return rows;
}

function toValue(value: unknown): Value {
  if (typeof value === 'string' || typeof value === 'number' || value === null) return value;
  if (typeof value === 'boolean') return value ? 1 : 0;
  if (value instanceof ArrayBuffer) return new Uint8Array(value.slice(0));
  const isByte = (element: unknown): boolean => typeof element === 'number' && element >= 0 && element < 256;
  if (ArrayBuffer.isView(value) || (Array.isArray(value) && value.every(isByte))) return new Uint8Array(value as number[]);
  throw failure('D1_TYPE_ERROR', `Type '${typeof value}' not supported for value '${value}'`);
}

class D1PreparedStatement {
  readonly #database: string;

  constructor(
    database: string,
    readonly statement: string,
    readonly params: Value[],
  ) {
    this.#database = database;
  }

  #run(form: Form): Ticketed<Answer> {
    return host.d1Run(this.#database, form, [this.statement, this.params]);
  }

  bind(...values: unknown[]): D1PreparedStatement {
    return new D1PreparedStatement(this.#database, this.statement, values.map(toValue));
  }

  async first(column?: string): Promise<unknown> {
    return withResult(this.#run('first'), firstOf, column);
  }

  async run(): Promise<D1Result> {
    return withResult(this.#run('objects'), onlyResultOf, this.#database);
  }

  async all(): Promise<D1Result> {
    return withResult(this.#run('objects'), onlyResultOf, this.#database);
  }

  async raw(options?: { columnNames?: boolean }): Promise<unknown[]> {
    return withResult(this.#run('arrays'), arraysOf, options?.columnNames);
  }
}

function batch(database: string, statements: D1PreparedStatement[]): D1Result[] | Promise<D1Result[]> {
  const queries = statements.flatMap((one) => [one.statement, one.params]);
  return withResult(host.d1Run(database, 'objects', queries), (answer) =>
    outcomesOf(answer).map((outcome) => resultOf(database, outcome)),
  );
}

/** Each read sees all earlier writes, so bookmarks have no effect. */
class D1DatabaseSession {
  readonly #database: string;
  readonly #bookmark: string;

  constructor(database: string, bookmark: string) {
    this.#database = database;
    this.#bookmark = bookmark;
  }

  prepare(sql: string): D1PreparedStatement {
    return new D1PreparedStatement(this.#database, `${sql}`, []);
  }

  async batch(statements: D1PreparedStatement[]): Promise<D1Result[]> {
    return batch(this.#database, statements);
  }

  getBookmark(): string {
    return this.#bookmark;
  }
}

export class D1Database {
  readonly #database: string;

  constructor(database: string) {
    this.#database = database;
  }

  prepare(sql: string): D1PreparedStatement {
    return new D1PreparedStatement(this.#database, `${sql}`, []);
  }

  async batch(statements: D1PreparedStatement[]): Promise<D1Result[]> {
    return batch(this.#database, statements);
  }

  /** Runs a query for each line. */
  async exec(sql: string): Promise<{ count: number; duration: number }> {
    const lines = sql.trim().split('\n');
    const queries = lines.flatMap((line) => [line, []]);
    return withResult(host.d1Run(this.#database, 'first', queries), (answer) => {
      if ('error' in answer) {
        throw failure('D1_EXEC_ERROR', `Error in line ${answer.failed + 1}: ${lines[answer.failed]}: ${answer.error}`);
      }
      return { count: answer.length, duration: answer.reduce((sum, outcome) => sum + outcome[4], 0) / 1000 };
    });
  }

  withSession(constraintOrBookmark?: string): D1DatabaseSession {
    const given = constraintOrBookmark?.trim();
    return new D1DatabaseSession(this.#database, !given || given.startsWith('first-') ? 'latest' : given);
  }

  async dump(): Promise<never> {
    throw failure('D1_DUMP_ERROR', "scripts can't dump a database: use wasmatrix sql --dump");
  }
}
