import { sql_close, sql_error_code, sql_in_transaction, sql_run } from "./imports";
import { at, called, result, utf8, Result } from "./result";

/** The type of a value. SQLite stores and returns booleans as integers, and times as text. */
export enum Kind {
  Null,
  Integer,
  Real,
  Text,
  Blob,
  Boolean,
  Time, // text in the format of RFC 3339
}

/** An argument of a statement, or a value in a row. */
export class Value {
  constructor(
    public kind: Kind = Kind.Null,
    /** Of Integer and Boolean. */
    public integer: i64 = 0,
    /** Of Real. */
    public real: f64 = 0,
    /** Of Text, Blob and Time. */
    public bytes: ArrayBuffer = new ArrayBuffer(0),
  ) {}

  /** Converts a boolean, a number, a string or an ArrayBuffer. new Value() is NULL. */
  static of<T>(value: T): Value {
    if (isBoolean<T>()) return new Value(Kind.Boolean, value ? 1 : 0);
    else if (isInteger<T>()) return new Value(Kind.Integer, <i64>value);
    else if (isFloat<T>()) return new Value(Kind.Real, 0, <f64>value);
    else if (isString<T>()) return new Value(Kind.Text, 0, 0, utf8(<string>value));
    else return new Value(Kind.Blob, 0, 0, <ArrayBuffer>value);
  }

  get text(): string {
    return String.UTF8.decode(this.bytes);
  }
}

/** The result of a statement. */
export class Outcome {
  /** The number of inserted, updated or deleted rows. */
  changes: i64 = 0;
  /** The id of the row that the connection has inserted last; 0 with PostgreSQL. */
  lastInsertId: i64 = 0;
  /** The names of the columns, and their types as the database names them. */
  columns: string[] = [];
  types: string[] = [];
  rows: Value[][] = [];
  /** If the database has rejected the statement: SQLite's extended result code, PostgreSQL's SQLSTATE or MySQL's error number. */
  code: string = "";
}

let lastNumber: u32 = 0;

/** A connection to a database, by default the instance's own. Its first statement opens it. */
export class SQL {
  /** Limits the time of each statement; 0 for no limit. */
  timeoutMs: i64 = 0;
  private number: u32 = ++lastNumber;
  private id: ArrayBuffer;
  private database: ArrayBuffer;

  constructor(capability: string, database: string = "") {
    this.id = utf8(capability);
    this.database = utf8(database);
  }

  /** Runs a statement. */
  run(statement: string, args: Value[] = []): Result<Outcome> {
    const text = utf8(statement);
    const list = encode(args);
    const n = sql_run(this.number, at(this.id), this.id.byteLength, at(this.database), this.database.byteLength,
      at(text), text.byteLength, at(list), list.byteLength, 0, 0, 0, this.timeoutMs);
    const r = called<Outcome>(n, n < 0 ? new Outcome() : new Reader(result()).outcome());
    if (n < 0 && sql_error_code() > 0) r.value.code = String.UTF8.decode(result());
    return r;
  }

  get inTransaction(): bool {
    return sql_in_transaction(this.number) > 0;
  }

  /** Closes the connection, and rolls back its transaction. */
  close(): void {
    sql_close(this.number);
  }
}

function hasBytes(kind: Kind): bool {
  return kind == Kind.Text || kind == Kind.Blob || kind == Kind.Time;
}

/** The size of an encoded value. */
function size(v: Value): i32 {
  if (v.kind == Kind.Null) return 1;
  return hasBytes(v.kind) ? 5 + v.bytes.byteLength : 9;
}

function encode(values: Value[]): ArrayBuffer {
  const list = new ArrayBuffer(values.reduce<i32>((sum, v) => sum + size(v), 0));
  let to = at(list);
  for (let n = 0; n < values.length; n++) {
    const v = values[n];
    store<u8>(to, <u8>v.kind);
    if (hasBytes(v.kind)) {
      store<u32>(to + 1, v.bytes.byteLength);
      memory.copy(to + 5, at(v.bytes), v.bytes.byteLength);
    } else if (v.kind == Kind.Real) {
      store<f64>(to + 1, v.real);
    } else if (v.kind != Kind.Null) {
      store<i64>(to + 1, v.integer);
    }
    to += size(v);
  }
  return list;
}

/** Reads a list of values. */
class Reader {
  private read: i32 = 0;

  constructor(private list: ArrayBuffer) {}

  outcome(): Outcome {
    const o = new Outcome();
    o.changes = this.next().integer;
    o.lastInsertId = this.next().integer;
    for (let n = this.next().integer; n > 0; n--) {
      o.columns.push(this.next().text);
      o.types.push(this.next().text);
    }
    while (this.read < this.list.byteLength) {
      const row: Value[] = [];
      while (row.length < o.columns.length) row.push(this.next());
      o.rows.push(row);
    }
    return o;
  }

  private next(): Value {
    const from = at(this.list) + this.read;
    const v = new Value(load<u8>(from));
    if (hasBytes(v.kind)) v.bytes = this.list.slice(this.read + 5, this.read + 5 + load<i32>(from + 1));
    else if (v.kind == Kind.Real) v.real = load<f64>(from + 1);
    else if (v.kind != Kind.Null) v.integer = load<i64>(from + 1);
    this.read += size(v);
    return v;
  }
}
