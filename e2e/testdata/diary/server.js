// A server that keeps a burst of rows for each name, and a line in a file.
const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');

// Without the setting database, this first file would be the app's own database.
new DatabaseSync('/data/cache.db').exec('CREATE TABLE IF NOT EXISTS pages (html TEXT)');
const db = new DatabaseSync('/data/app.db');
db.exec('CREATE TABLE IF NOT EXISTS entries (name TEXT, part INTEGER, PRIMARY KEY (name, part))');

const [journal, parts] = ['/data/journal', 8];

const verbs = {
  store(name) {
    const file = fs.openSync(journal, 'a');
    try {
      fs.writeSync(file, `${name}\n`);
      fs.fsyncSync(file);
    } finally {
      fs.closeSync(file);
    }
    for (let part = 0; part < parts; part++) db.prepare('INSERT OR IGNORE INTO entries VALUES (?, ?)').run(name, part);
    return 'stored';
  },
  load(name) {
    const { count } = db.prepare('SELECT count(*) AS count FROM entries WHERE name = ?').get(name);
    if (count === 0) return 'no row';
    return count === parts && fs.readFileSync(journal, 'utf8').split('\n').includes(name) ? 'intact' : 'damaged';
  },
  born(period) {
    const [from, to] = period.split('-').map(Number);
    const { birthtimeMs, mtimeMs } = fs.statSync(journal);
    return from <= birthtimeMs && birthtimeMs <= to && to <= mtimeMs ? 'then' : `at ${birthtimeMs}, changed at ${mtimeMs}`;
  },
};

require('node:http')
  .createServer((request, response) => {
    const [, verb, name] = request.url.split('/');
    try {
      response.end(verbs[verb](name));
    } catch (error) {
      response.end(`${error.code}: ${error.message}`);
    }
  })
  .listen(8080);
