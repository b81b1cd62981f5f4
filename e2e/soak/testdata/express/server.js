import { writeFile } from 'node:fs/promises';
import { DatabaseSync } from 'node:sqlite';
import { setTimeout } from 'node:timers/promises';
import express from 'express';
import { version } from './version.js';

const db = new DatabaseSync('/main.db');
db.exec('CREATE TABLE IF NOT EXISTS items (name, value)');
const statements = {
  put: 'INSERT INTO items VALUES (?, ?)',
  remove: 'DELETE FROM items WHERE name = ? AND value = ?',
  get: 'SELECT value FROM items WHERE name = ? AND value = ?',
};

const app = express();
const body = express.raw({ type: () => true, limit: '20mb' });

app.get('/version', (req, res) => res.send(version));

app.get('/page/:word', (req, res) => {
  console.log('a visit of', req.path);
  res.send(db.prepare('SELECT lower(?) AS word').get(req.params.word).word);
});

app.post('/shelf', body, (req, res) => {
  let answer = '';
  for (const line of `${req.body ?? ''}`.split('\n').filter(Boolean)) {
    const [, verb, name, value] = line.split(' ');
    const rows = db.prepare(statements[verb]).all(name, value);
    answer += `${rows.map((row) => row.value)}\n`;
  }
  res.send(answer);
});

app.get('/stream', async (req, res) => {
  for (let n = 0; n < 10; n++) {
    res.write(`${n}`);
    await setTimeout(100);
  }
  res.end();
});

app.get('/file', (req, res) => res.sendFile('/upload'));

app.put('/file', body, async (req, res) => {
  await writeFile('/upload', req.body);
  res.json(req.body.length);
});

app.listen(process.env.PORT);
