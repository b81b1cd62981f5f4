// A server whose child writes all the time. For each name, the child commits a burst of rows and
// writes a file, and then the server commits a row of its own.
const { fork } = require('node:child_process');
const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');

const db = new DatabaseSync('/data/app.db', { timeout: 60_000 });
db.exec(`CREATE TABLE IF NOT EXISTS entries (name TEXT, part INTEGER, PRIMARY KEY (name, part));
  CREATE TABLE IF NOT EXISTS ticks (n INTEGER PRIMARY KEY)`);

// The file names the last tick of the child, so it must never be ahead of the database.
const told = fs.existsSync('/data/tick') ? Number(fs.readFileSync('/data/tick', 'utf8')) : 0;
const isAhead = told > db.prepare('SELECT count(*) AS count FROM ticks').get().count;

const waiting = new Map();
const child = fork('writer.js').on('exit', () => process.exit(1));
child.on('message', (name) => {
  db.prepare('INSERT OR IGNORE INTO entries VALUES (?, -1)').run(name);
  waiting.get(name)?.end('stored');
  waiting.delete(name);
});

function load(name) {
  const { count } = db.prepare('SELECT count(*) AS count FROM entries WHERE name = ?').get(name);
  const hasFile = fs.existsSync(`/data/${name}`);
  if (isAhead) return 'a file tells of a lost commit';
  return count === 0 && !hasFile ? 'no row' : count === 9 && hasFile ? 'intact' : 'damaged';
}

require('node:http')
  .createServer((request, response) => {
    const [, verb, name] = request.url.split('/');
    if (verb !== 'store') return response.end(load(name));
    waiting.set(name, response);
    child.send(name);
  })
  .listen(8080);
