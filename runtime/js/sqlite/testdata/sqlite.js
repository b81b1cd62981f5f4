import { DatabaseSync } from 'node:sqlite';
import Database from 'wasmatrix:better-sqlite3';

const early = new Database('any.db');
early.pragma('foreign_keys = OFF');
const prepared = early.prepare('PRAGMA foreign_keys');

test('a database of the top level works in each run', () => assert.equal(prepared.pluck().get(), 0));

test('node:sqlite keeps the types of values', () => {
  const query = new DatabaseSync('a.db').prepare(`SELECT :a AS a, ? AS b, '?;' AS c, ? AS d, -1e999 AS e, 2.0 AS f, x'' AS g -- :no`);
  assert.throws(() => query.get({ a: -(2n ** 63n) }), RangeError);
  query.setReadBigInts(true);
  const row = query.get({ a: -(2n ** 63n) }, Uint8Array.of(1));
  assert.deepEqual(Object.values(row), [-(2n ** 63n), Uint8Array.of(1), '?;', null, -Infinity, 2, new Uint8Array()]);
  assert.throws(() => query.get({ other: 1 }), /Unknown named parameter/);
});

test('numbers after a prefix are names', () => {
  assert.equal(early.prepare('SELECT $2 || $1').pluck().get({ 1: 'a', 2: 'b' }), 'ba');
  assert.equal(early.prepare('SELECT ?2 || ?1').pluck().get({ 1: 'a', 2: 'b' }), 'ba');
  assert.equal(early.prepare('SELECT ? || $1').pluck().get('a', { 1: 'b' }), 'ab');
  assert.equal(early.prepare('SELECT ? || ?1').pluck().get({ 1: 'a' }), 'aa');
  assert.equal(new DatabaseSync('a.db').prepare('SELECT $2 || $1 AS v').get({ $1: 'a', $2: 'b' }).v, 'ba');
});

test('transactions nest, and describing a statement changes nothing', async (env) => {
  early.exec('CREATE TABLE "a b" (n INTEGER UNIQUE)');
  early.prepare('CREATE TRIGGER t AFTER INSERT ON "a b" BEGIN SELECT 1; SELECT CASE 1 WHEN 1 THEN 2 END; END;').run();
  const insert = early.prepare('WITH v AS (SELECT ?) INSERT OR ABORT INTO main."a b" SELECT * FROM v RETURNING n AS m');
  assert.deepEqual([insert.reader, insert.readonly, insert.columns()[0].name], [true, false, 'm']);
  const add = early.transaction((...all) => all.map((n) => insert.get(n).m));
  early.transaction(() => {
    add(1);
    assert.equal(assert.throws(() => add(2, 1)).code, 'SQLITE_CONSTRAINT_UNIQUE');
  })();
  assert.deepEqual(await env.DB.prepare('SELECT n FROM "a b"').raw(), [[1]]);
  assert.throws(() => early.prepare('SELECT * FROM none'), /no such table/);
});

test("a statement calls the script's functions", () => {
  early.function('twice', (n) => (n < 0 ? early.exec('SELECT 1') : n * 2));
  assert.deepEqual(early.prepare('SELECT twice(value) FROM json_each(?)').pluck().all('[1,2]'), [2, 4]);
  assert.throws(() => early.prepare('SELECT twice(-1)').get(), /TypeError.*busy/);
  early.function('closes', () => void early.close());
  assert.throws(() => early.exec('SELECT closes()'), TypeError);
});

test('a schema cannot call a function that is only for direct calls', () => {
  const db = new DatabaseSync('a.db');
  db.function('secret', { directOnly: true }, () => 42);
  db.exec('CREATE VIEW leak AS SELECT secret() AS n');
  assert.equal(db.prepare('SELECT secret() AS n').get().n, 42);
  assert.throws(() => db.prepare('SELECT n FROM leak').get(), /unsafe use of secret/);
  db.function('secret', () => 43);
  assert.equal(db.prepare('SELECT n FROM leak').get().n, 43);
  assert.equal(db[Symbol.for('sqlite-type')], 'node:sqlite');
});

test('large results come in parts, beside other statements', () => {
  const text = `SELECT value, printf('%.50000c', 'a') AS text FROM generate_series(1, ?)`;
  for (const db of [new DatabaseSync('a.db', { timeout: 100 }), new Database('a.db', { timeout: 100 })]) {
    const query = db.prepare(text);
    let last = 0;
    for (const { value } of query.iterate(40)) {
      assert.equal(value, ++last);
      if (value === 25) assert.deepEqual([query.get(30).value, query.all(30).length], [1, 30]);
    }
    assert.equal(last, 40);
    assert.equal(query.get(700).value, 1);
  }
});
