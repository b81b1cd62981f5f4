export default async function ({ DB }, record) {
  const brief = ({ success, results, meta }) => ({ success, results, changes: meta.changes, changed: meta.changed_db });
  const all = (sql, ...values) => record(sql, async () => brief(await DB.prepare(sql).bind(...values).all()));
  const count = () => DB.prepare('SELECT count(*) AS n FROM users').first('n');
  const insert = (name) => DB.prepare('INSERT INTO users (name) VALUES (?)').bind(name);

  await record('exec', async () => {
    const { count, duration } = await DB.exec(`
      CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, age INTEGER CHECK (age >= 0), photo BLOB, note TEXT)
      -- a comment

      CREATE TABLE posts (id INTEGER PRIMARY KEY, user INTEGER REFERENCES users ON DELETE CASCADE); CREATE TABLE log (n)`);
    return [count, typeof duration];
  });
  await record('exec fails', () => DB.exec('DROP TABLE missing\nDROP TABLE log'));
  await record('exec is one transaction', () => DB.exec('DROP TABLE log\nDROP TABLE missing').catch(() => DB.prepare('SELECT * FROM log').raw()));
  await record('exec of a statement in two lines', () => DB.exec('CREATE TABLE t (\na)'));
  await record('run', async () => {
    const result = await DB.prepare('INSERT INTO users VALUES (?, ?, ?, ?, ?)').bind(7, 'Ada', 36, new Uint8Array([0, 255]), null).run();
    const { meta } = result;
    const types = ['duration', 'rows_read', 'rows_written', 'served_by'].map((name) => typeof meta[name]);
    return [brief(result), meta.last_row_id, meta.size_after > 0, meta.served_by_primary, types];
  });
  await record('run returns rows', async () => brief(await DB.prepare('SELECT name FROM users').run()));
  await all('SELECT * FROM users');
  await all('SELECT * FROM users WHERE id = 0');
  await all('SELECT ?2 AS b, ?1 AS a, ?2 AS again', 'one', 'two');
  await all('SELECT ?3 AS c', 1, 2, 3);
  await all('SELECT :x AS x, @y AS y, $z AS z, :x AS again', 1, 2, 3);
  await all('SELECT typeof(?1) AS type, ?1 / 2 AS half, CAST(?1 AS TEXT) AS text', 5);
  await all('SELECT ? AS yes, ? AS no, ? AS nan, ? AS infinite, ? AS zero, ? AS big', true, false, Number.NaN, 1 / 0, -0, 2 ** 60);
  await all('SELECT ? AS buffer, ? AS list, ? AS view, ? AS none', new Uint8Array([1, 2]).buffer, [3], new Uint16Array([4, 261]), []);
  await all('SELECT ? AS text, length(?) AS n', 'a "\\\n\u0001 größe 😀', '😀');
  await all("SELECT 9007199254740993 AS big, 0.1 AS real, 1e300 AS huge, 1e999 AS infinite, x'' AS empty, CAST(x'61ff' AS TEXT) AS bad");
  await all('SELECT 1 AS a, 2 AS b, 3 AS a, 4 AS __proto__');
  await all("SELECT json_extract(?, '$.a') AS a, value FROM json_each(?)", '{"a":1}', '[1,2]');
  await all('SELECT name FROM users LIMIT ? OFFSET ?', 1, 0);
  await all("INSERT INTO users (name, note) VALUES ('Bob', ?), ('Cy', ?) RETURNING id, note", 1, 1.5);
  await all('UPDATE users SET age = 1 WHERE id = 0');
  await all('CREATE INDEX by_age ON users (age)');
  await all('CREATE INDEX IF NOT EXISTS by_age ON users (age)');
  await all('PRAGMA table_info(log)');
  await all('PRAGMA foreign_keys');

  const ada = DB.prepare('SELECT id, name, note FROM users WHERE id >= ? ORDER BY id');
  await record('first', () => ada.bind(7).first());
  await record('first of a column', () => ada.bind(7).first('name'));
  await record('first of null', () => ada.bind(7).first('note'));
  await record('first of none', async () => [await ada.bind(99).first(), await ada.bind(99).first('x')]);
  await record('first of an unknown column', () => ada.bind(7).first('x'));
  await record('raw', () => ada.bind(8).raw());
  await record('raw with names', () => ada.bind(9).raw({ columnNames: true }));
  await record('raw with names only', () => ada.bind(99).raw({ columnNames: true }));
  await record('raw with equal names', () => DB.prepare('SELECT 1 AS a, 2 AS a').raw({ columnNames: true }));
  await record('raw of a change', () => DB.prepare('DELETE FROM log').raw());
  await record('bind copies', async () => {
    const bytes = new Uint8Array([1]);
    const statement = DB.prepare('SELECT ?').bind(bytes);
    bytes[0] = 2;
    return [await statement.raw(), await statement.bind('again').raw()];
  });
  for (const value of [undefined, 1n, {}, ['a'], [256]]) await record('bind', () => ada.bind(value));

  await all('SELECT ?');
  await all('SELECT ?', 1, 2);
  await record('names that are numbers', () => DB.prepare('SELECT $2, $1, $2, :7, ?1').bind('a', 'b', 'c').raw());
  await all('SELECT * FROM missing');
  await all('-- nothing');
  await all('');
  await all("INSERT INTO users (name) VALUES ('Ada')");
  await all("INSERT INTO users (id, name) VALUES (7, 'Eve')");
  await all('INSERT INTO users (name) VALUES (NULL)');
  await all("INSERT INTO users (name, age) VALUES ('Eve', -1)");
  await all("INSERT INTO users (id, name) VALUES ('x', 'Eve')");
  await all('INSERT INTO posts (user) VALUES (99)');
  await all('CREATE TABLE IF NOT EXISTS strict (n INTEGER) STRICT; INSERT INTO strict VALUES (?)', 'x');
  await all('ALTER TABLE users ADD name TEXT');
  await record('the cause of an error', () => DB.prepare('DROP TABLE x').run().catch((error) => error.cause));
  // Our errors have no offset, and name batch instead of the API of Durable Objects.
  const start = (error) => error.message.replace(/ at offset \d+|(?<=please use).*/, '');
  for (const sql of ['SELEC 1', 'SELECT x FROM users', 'CREATE TABLE log (n)', 'BEGIN', 'COMMIT', 'SELECT 1; SAVEPOINT a']) {
    await record(sql, () => DB.prepare(sql).run().catch(start));
  }

  await all("INSERT INTO log VALUES (1), (2); INSERT INTO log VALUES (';'); SELECT n FROM log WHERE n <> ?;", 2);
  await all('INSERT INTO log VALUES (4); INSERT INTO missing VALUES (1)');
  await all('CREATE TRIGGER logged AFTER INSERT ON posts BEGIN INSERT INTO log VALUES (new.id); SELECT 1; END; INSERT INTO posts VALUES (10, 8)');
  await all('DELETE FROM users WHERE id = 8');
  await all('SELECT "no such column" AS text, "name" FROM users WHERE name = "Ada"');
  await all('CREATE TABLE roles (role TEXT DEFAULT "guest" CHECK (role IN ("guest", "admin"))); INSERT INTO roles VALUES ("admin")');
  await all('UPDATE log SET n = n + ? WHERE n < ? RETURNING n ORDER BY n DESC LIMIT ?', 100, 5, 1);
  await all('DELETE FROM log ORDER BY n LIMIT 2');
  await all('SELECT n FROM log ORDER BY n');

  await record('batch', async () => (await DB.batch([insert('Di'), ada.bind(10), DB.prepare('CREATE TABLE more (n)')])).map(brief));
  await record('batch fails', () => DB.batch([insert('Ed'), insert('Ada')]));
  await record('batch is one transaction', count);
  await record('batch of nothing', () => DB.batch([]));
  await record('batch defers foreign keys', async () => {
    const sqls = ['PRAGMA defer_foreign_keys = ON', 'INSERT INTO posts VALUES (11, 50)', "INSERT INTO users (id, name) VALUES (50, 'Flo')"];
    return (await DB.batch(sqls.map((sql) => DB.prepare(sql)))).map(brief);
  });
  await record('foreign keys stay on', async () => {
    await DB.exec('PRAGMA foreign_keys = OFF');
    return DB.prepare('INSERT INTO posts (user) VALUES (99)').run();
  });
  await record('at once', async () => {
    const all = await Promise.allSettled([DB.batch([insert('G'), insert('G')]), insert('H').run(), DB.batch([insert('I'), insert('J')])]);
    return [all.map((one) => one.status), await count()];
  });
  await record('session', async () => {
    const session = DB.withSession('first-primary');
    const results = await session.batch([session.prepare('SELECT 1 AS a'), session.prepare('SELECT ? AS b').bind(2)]);
    const next = DB.withSession(session.getBookmark());
    return [results.map(brief), typeof session.getBookmark(), await next.prepare('SELECT 3 AS c').first('c')];
  });
  await DB.exec("CREATE VIRTUAL TABLE texts USING fts5(body); INSERT INTO texts VALUES ('a fox')");
  await record('full-text search', () => DB.prepare('SELECT body FROM texts WHERE texts MATCH ?').bind('fox').raw());
}
