// A server that keeps a file and a row for each name.
const fs = require('node:fs');
const path = require('node:path');
const { DatabaseSync } = require('node:sqlite');

const content = require(path.join(__dirname, 'content.js')); // only a project can load this
const db = new DatabaseSync('/data/app.db');
db.exec('CREATE TABLE IF NOT EXISTS files (name TEXT)');

const verbs = {
  store(name) {
    const file = fs.openSync(`/data/${name}`, 'w');
    try {
      fs.writeFileSync(file, content(name));
      fs.fsyncSync(file);
    } finally {
      fs.closeSync(file);
    }
    db.prepare('INSERT INTO files VALUES (?)').run(name);
    return 'stored';
  },
  load(name) {
    if (!db.prepare('SELECT 1 FROM files WHERE name = ?').get(name)) return 'no row';
    return fs.readFileSync(`/data/${name}`).equals(content(name)) ? 'intact' : 'damaged';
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
