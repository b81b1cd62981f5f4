// Uses SQL and prints the results. The programs in the other languages print the same.
import { Kind, SQL, Status, Value, print } from "wasmatrix/assembly";

function show(v: Value): string {
  if (v.kind == Kind.Integer) return v.integer.toString();
  if (v.kind == Kind.Real) return v.real.toString();
  if (v.kind == Kind.Text) return `'${v.text}'`;
  return v.kind == Kind.Blob ? `${v.bytes.byteLength}B` : "null";
}

const db = new SQL("sql");
db.run("CREATE TABLE t (id INTEGER PRIMARY KEY, r REAL, s TEXT, b BLOB, n)");
const args = [Value.of(-5000000000), Value.of(1.5), Value.of("größe"), Value.of(new ArrayBuffer(3)), new Value()];
const insert = "INSERT INTO t VALUES (?, ?, ?, ?, ?)";
const done = db.run(insert, args).value;
print(`inserted ${done.changes} ${done.lastInsertId}`);

db.run("BEGIN");
const twice = db.run(insert, args);
print(`rejected ${twice.status == Status.InvalidRequest} ${twice.value.code} ${db.inTransaction}`);
db.run("DELETE FROM t");
db.close();

const found = db.run("SELECT * FROM t UNION ALL SELECT 2, 0.25, '', x'', 2 + ?", [Value.of(true)]).value;
print(`columns ${found.columns.join(" ")}`);
for (let n = 0; n < found.rows.length; n++) print(`row ${found.rows[n].map<string>((v) => show(v)).join(" ")}`);

db.timeoutMs = 1;
print(`endless ${db.run("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n").status == Status.Timeout}`);
print(`denied ${new SQL("sql", "other").run("SELECT 1").error}`);
