// The writes of ../commits in Node.js, where each statement blocks the process.
import { createServer } from 'node:http';
import { DatabaseSync } from 'node:sqlite';

const db = new DatabaseSync('/data/app.db');
db.exec('CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text)');
const insert = db.prepare('INSERT INTO notes (text) VALUES (hex(randomblob(50)))');

/** @type {import('node:http').RequestListener} */
const answer = (request, response) => {
  const rows = request.url?.endsWith('/import') ? 1000 : 1;
  for (let row = 0; row < rows; row++) insert.run();
  response.end();
};

createServer(answer).listen(3000);
