// A server that keeps a file and a row for each name. The file "old" is large enough for blobs.
const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');

const db = new DatabaseSync('/data/app.db');
db.exec('CREATE TABLE IF NOT EXISTS files (name TEXT)');

const content = (name) => Buffer.alloc({ old: 3 << 20, huge: 6 << 20 }[name] ?? 100, `${name},`);

const verbs = {
  store(name, row) {
    const file = fs.openSync(`/data/${name}`, 'w');
    try {
      fs.writeFileSync(file, content(name));
      fs.fsyncSync(file);
    } finally {
      fs.closeSync(file);
    }
    db.prepare('INSERT INTO files VALUES (?)').run(row);
    console.log(`stored ${row}`);
    return 'stored';
  },
  load(name, row) {
    if (!db.prepare('SELECT 1 FROM files WHERE name = ?').get(row)) return 'no row';
    return fs.readFileSync(`/data/${name}`).equals(content(name)) ? 'intact' : 'damaged';
  },
};

require('node:http')
  .createServer((request, response) => {
    const [, component, verb, name] = request.url.split('/');
    try {
      response.end(verbs[verb](name, `${component}/${name}`));
    } catch (error) {
      response.end(`${error.code}: ${error.message}`);
    }
  })
  .listen(8080);
