// sqlite3.txt is the output of Node.js 22 with sqlite3 6.0.1.
const sqlite3 = require('sqlite3').verbose();

const shown = (value) => (value instanceof Error ? [value.code, value.errno, value.message] : value);
const print = (...values) => console.log(JSON.stringify(values.map(shown)));
const call = (target, method, ...args) =>
  new Promise((done) =>
    target[method](...args, function (...results) {
      print(method, ...results, ...(method === 'run' && !results[0] ? [this.lastID, this.changes] : []));
      done();
    }),
  );
const file = `/tmp/sqlite3-${Math.random()}.db`;

async function values(db) {
  const all = [1, 2 ** 31, 1.5, true, null, undefined, 'é', Buffer.from('ab'), new Date(5), /a/g, 7n];
  for (const value of all) await call(db, 'get', 'SELECT ?1 AS v, typeof(?1) AS t', value);
  await call(db, 'get', 'SELECT ? AS v', [{}]);
  await call(db, 'get', 'SELECT $a AS a, :b AS b, @c AS c', { $a: 1, ':b': 2 });
  await call(db, 'get', 'SELECT $2 AS a, $1 AS b', { $1: 'one', $2: 'two' });
  await call(db, 'get', 'SELECT $1 AS a, $2 AS b', ['one', 'two']);
  await call(db, 'get', 'SELECT ?2 AS a, ?1 AS b', { 1: 'one', 2: 'two' });
  await call(db, 'get', 'SELECT 1 AS a', undefined);
  await call(db, 'get', 'SELECT 1 AS a; SELECT 2 AS b');
  await call(db, 'get', 'SELECT ?', 1, 2);
  await call(db, 'get', 'SELECT $a', { a: 1 });
}

async function rows(db) {
  await call(db, 'exec', "CREATE TABLE t (id INTEGER PRIMARY KEY, name UNIQUE, n); INSERT INTO t (name) VALUES ('a')");
  await call(db, 'run', 'INSERT INTO t (name) VALUES (?), (?)', 'b', 'c');
  await call(db, 'run', 'UPDATE t SET n = id WHERE id > ?', [1]);
  await call(db, 'run', "INSERT INTO t (name) VALUES ('a')");
  await call(db, 'run', 'SELEKT');
  await call(db, 'exec', 'SELECT * FROM none');
  await call(db, 'get', 'SELECT * FROM t WHERE id = 9');
  await call(db, 'all', 'SELECT * FROM t');
  await call(db, 'all', "INSERT INTO t (name) VALUES ('d') RETURNING id");
  await call(db, 'map', 'SELECT name, id FROM t');
  await call(db, 'map', 'SELECT name, id, n FROM t LIMIT 1');
  await call(db, 'each', 'SELECT id FROM t LIMIT 2', (...results) => print('row', ...results));
  await call(db, 'all', 'PRAGMA table_info(t)');
}

async function statements(db) {
  const select = db.prepare('SELECT id FROM t WHERE id > ?', 2);
  for (let n = 0; n < 3; n++) await call(select, 'get');
  await call(select, 'reset');
  await call(select, 'get');
  await call(select, 'all', 3);
  await call(select, 'finalize');
  await call(select, 'get');
  await call(db, 'prepare', 'SELECT * FROM none');
  db.serialize(() => {
    const insert = db.prepare('INSERT INTO t (name) VALUES (?)');
    for (const name of 'xyz') call(insert, 'run', name);
    insert.finalize();
  });
  await call(db, 'wait');
}

// Version 0.6 enforced foreign keys, so replacing a parent deleted its children.
async function defaults(db) {
  await call(db, 'exec', 'CREATE TABLE users (id PRIMARY KEY, state); CREATE TABLE orders (user REFERENCES users ON DELETE CASCADE)');
  await call(db, 'exec', "INSERT INTO users VALUES (1, 'new'); INSERT INTO orders VALUES (1), (1), (2)");
  await call(db, 'run', 'INSERT OR REPLACE INTO users VALUES (1, "active")');
  await call(db, 'get', 'SELECT count(*) AS orders, (SELECT state FROM users) AS state FROM orders');
}

// Sequelize has a connection for each transaction.
async function locks(db) {
  const other = new sqlite3.Database(file);
  await call(db, 'exec', 'BEGIN IMMEDIATE');
  const waiting = new Promise((done) => other.run("INSERT INTO t (name) VALUES ('later')", done));
  await new Promise((done) => setTimeout(done, 50));
  await call(db, 'run', "INSERT INTO t (name) VALUES ('first')");
  await call(db, 'exec', 'COMMIT');
  print(await waiting);
  await call(db, 'all', 'SELECT name FROM t ORDER BY id DESC LIMIT 2');
  await call(db, 'exec', 'BEGIN; DELETE FROM t');
  await call(other, 'exec', 'PRAGMA busy_timeout = 20');
  await call(other, 'run', 'DELETE FROM t');
  await call(db, 'exec', 'ROLLBACK');
  await call(other, 'close');
  await call(other, 'get', 'SELECT 1');
}

const db = new sqlite3.Database(file, async (error) => {
  print(error, db.open, db.mode, sqlite3.OPEN_CREATE, sqlite3.CONSTRAINT, sqlite3.NOTADB);
  for (const part of [values, rows, statements, defaults, locks]) await part(db);
  const readOnly = new sqlite3.Database(file, sqlite3.OPEN_READONLY);
  await new Promise((done) => readOnly.run('DELETE FROM t', (error) => done(print(error.code))));
  await new Promise((done) => new sqlite3.Database('/none/a.db', (error) => done(print(error.code, error.errno))));
  print(sqlite3.cached.Database(file) === new sqlite3.cached.Database(file));
  process.once('uncaughtException', (error) => print('uncaught', error));
  db.run('SELECT * FROM none');
  process.once('exit', () => require('fs').rmSync(file));
});
