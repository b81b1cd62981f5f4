// The two copies of this process store each item as a row.
import { createServer } from 'node:http';
import { DatabaseSync } from 'node:sqlite';

const db = new DatabaseSync('/data/items.db', { timeout: 20_000 });
db.exec('CREATE TABLE IF NOT EXISTS items (id TEXT PRIMARY KEY)');
const run = crypto.randomUUID();

createServer((req, res) => {
  try {
    if (req.method === 'POST') db.prepare('INSERT INTO items VALUES (?)').run(req.url);
    else if (!db.prepare('SELECT id FROM items WHERE id = ?').get(req.url)) res.statusCode = 404;
    res.end(run);
  } catch (error) {
    res.writeHead(500).end(`${error}`);
  }
}).listen(process.env.PORT);
