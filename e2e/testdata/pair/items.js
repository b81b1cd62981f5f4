// An item is a row, a file and a line of a log.
const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');

const db = new DatabaseSync('items.db', { timeout: 20_000 });
db.exec('CREATE TABLE IF NOT EXISTS items (id TEXT PRIMARY KEY)');
fs.mkdirSync('items', { recursive: true });

exports.store = (id) => {
  db.prepare('INSERT OR IGNORE INTO items VALUES (?)').run(id);
  fs.writeFileSync(`items/${id}.new`, id);
  fs.renameSync(`items/${id}.new`, `items/${id}`);
  fs.appendFileSync('items.log', `${id}\n`);
};

/** Returns the items that are complete. */
exports.all = () => {
  const logged = new Set(fs.existsSync('items.log') ? fs.readFileSync('items.log', 'utf8').split('\n') : []);
  const rows = db.prepare('SELECT id FROM items ORDER BY id').all();
  return rows.map((row) => row.id).filter((id) => logged.has(id) && fs.readFileSync(`items/${id}`, 'utf8') === id);
};
