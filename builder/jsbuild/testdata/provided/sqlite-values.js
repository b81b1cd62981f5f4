// sqlite-values.txt is the output of Node.js 22 with sqlite3 6.0.1 and better-sqlite3 13.0.3.
const Better = require('better-sqlite3');
const sqlite3 = require('sqlite3');

const fromVisitors = JSON.parse(`[null, true, -0, 1e308, 2147483648, "", "a\\u0000b", "\\ud800", "\\udc00x", [], [[]], [null, 1],
  [{"toString": 1}], [[{"toString": null, "valueOf": null}]], {}, {"toString": 1}, {"valueOf": {}}, {"__proto__": null},
  {"__proto__": {"1": 2}}, {"length": 1e9}, {"constructor": 1}, {"": 1}, {"?": 1}, {"?1": 1}, {"0": 1}, {"1": {"toString": 1}},
  {"1.0": 2}, {"-1": 1}, {"4294967297": 1}, {"type": "Buffer", "data": [1]}, {"then": 1}]`);
const text = 'SELECT typeof(?1) || hex(?1) AS v';
const print = (...values) => console.log(JSON.stringify(values));
const attempt = (f) => {
  try {
    return f();
  } catch (error) {
    return error.name;
  }
};

async function values() {
  const [db, better] = [new sqlite3.Database(':memory:'), new Better(':memory:')];
  const get = (...args) => new Promise((done) => db.get(text, ...args, (error, row) => done(error?.code ?? row.v)));
  const [plain, named] = ['?', '@a'].map((name) => better.prepare(`SELECT typeof(v) || hex(v) FROM (SELECT ${name} AS v)`).pluck());
  for (const value of fromVisitors) {
    const others = [() => plain.get(value), () => plain.get([value]), () => named.get(value), () => named.get({ a: value })];
    print(value, await get(value), await get([value]), ...others.map((f) => attempt(f).replace(/.*Error/, 'throws')));
  }
}

function better() {
  const logged = [];
  const db = new Better(':memory:', { verbose: (line) => logged.push(line) });
  db.exec('CREATE TABLE t (n INTEGER NOT NULL, b); INSERT INTO t VALUES (1, NULL), (2, NULL)');
  const bytes = Buffer.from('a');
  const update = db.prepare('UPDATE t SET b = ? ORDER BY n DESC LIMIT 1').bind(bytes);
  bytes.fill(0);
  print(update.run(), `${update}`, logged.at(-1));
  const select = db.prepare("SELECT n AS m, hex(b) AS b, b LIKE 'a' AS alike FROM t WHERE n > ?");
  print(select.columns(), select.expand().all(0));
  const parameters = [0];
  const rows = select.raw().iterate(parameters);
  parameters[0] = 1;
  print(select.busy, [...rows], select.busy);
  const relax = "PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE TABLE t (n, b)'; PRAGMA writable_schema = RESET";
  print(attempt(() => db.exec(relax)));
  print(db.unsafeMode().exec(relax).prepare('INSERT INTO t VALUES (NULL, 1)').run());
  print(attempt(() => new Better('/tmp/none.db', { fileMustExist: true })));
}

async function uris() {
  const run = (db, text) => new Promise((done) => db.get(text, (error, row) => done(error?.code ?? row)));
  const open = (uri) => new sqlite3.Database(uri, sqlite3.OPEN_READWRITE | sqlite3.OPEN_CREATE | sqlite3.OPEN_URI);
  const [a, b, c] = ['a', 'a', 'c'].map((name) => open(`file:${name}?mode=memory&cache=shared`));
  await run(a, 'CREATE TABLE t AS SELECT 7 AS n');
  print(await run(b, 'SELECT * FROM t'), await run(c, 'SELECT * FROM t'));
  print((await run(a, 'SELECT sqlite_version() AS v')).v === sqlite3.VERSION, Math.floor(sqlite3.VERSION_NUMBER / 1e6));
  const file = `/tmp/sqlite3-${Math.random()}.db`;
  await run(open(file), 'CREATE TABLE t (n)');
  print(await run(open(`file:${file}?mode=ro`), 'INSERT INTO t VALUES (1)'));
  require('fs').rmSync(file);
}

values().then(better).then(uris);
