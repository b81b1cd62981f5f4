// The existing server of docs/guide/your-server.md.
const http = require('node:http');
const { DatabaseSync } = require('node:sqlite');

if (!process.env.SESSION_KEY) throw new Error('SESSION_KEY is not set');
const db = new DatabaseSync('wiki.db');
db.exec('CREATE TABLE IF NOT EXISTS pages (title TEXT)');

const [command, title] = process.argv.slice(2);
if (command === 'add-page') {
  db.prepare('INSERT INTO pages VALUES (?)').run(title);
  console.log('added', title);
} else {
  const count = db.prepare('SELECT count(*) AS pages FROM pages');
  http.createServer((_, response) => response.end(`${count.get().pages} pages\n`)).listen(3000);
}
