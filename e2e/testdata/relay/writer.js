const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');

const db = new DatabaseSync('/data/app.db', { timeout: 60_000 });

process.on('message', (name) => {
  for (let part = 0; part < 8; part++) db.prepare('INSERT OR IGNORE INTO entries VALUES (?, ?)').run(name, part);
  fs.writeFileSync(`/data/${name}`, name);
  process.send(name);
});

setInterval(() => {
  let last;
  for (let n = 0; n < 4; n++) last = db.prepare('INSERT INTO ticks DEFAULT VALUES').run().lastInsertRowid;
  fs.writeFileSync('/data/tick', `${last}`);
}, 30);
