// A server for the figure copies. Node.js runs it with as many workers as WORKERS says.
const cluster = require('node:cluster');
const { createServer } = require('node:http');
const { DatabaseSync } = require('node:sqlite');

const db = new DatabaseSync(process.env.DATABASE ?? 'posts.db', { timeout: 10_000 });
db.exec(`PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS posts (id INTEGER PRIMARY KEY, title TEXT, body TEXT);
  INSERT OR IGNORE INTO posts WITH n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < 20)
    SELECT id, 'Post <' || id || '>', 'Some "text" & more of it, as a visitor has typed it.' FROM n`);
const newest = db.prepare('SELECT * FROM posts ORDER BY id DESC LIMIT 20');
const insert = db.prepare(`INSERT INTO posts (title, body) VALUES ('Post <new>', 'Some "text" & more of it.')`);
const inMemory = newest.all();

const escaped = (text) => `${text}`.replace(/[&<>"]/g, (c) => `&#${c.charCodeAt(0)};`);
const render = (posts) =>
  posts.map((p) => `<article id="${p.id}"><h2>${escaped(p.title)}</h2><p>${escaped(p.body)}</p></article>`).join('\n');

let requests = 0;
const pages = {
  mixed() {
    if (++requests % 20 === 0) insert.run();
    return render(newest.all());
  },
  computed: () => Array.from({ length: 50 }, () => render(inMemory)).pop(),
  small: () => 'ok',
  slow() {
    for (const end = Date.now() + 5000; Date.now() < end; ) render(inMemory);
  },
};

if (process.env.WORKERS && cluster.isPrimary) {
  for (let n = 0; n < process.env.WORKERS; n++) cluster.fork();
} else {
  createServer((req, res) => res.end((pages[req.url.split('/').pop()] ?? pages.small)())).listen(process.env.PORT, process.env.HOST);
}
