// Two copies take turns in drawn statements on one database. Files pass the turn on.
const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');
const { setTimeout: sleep } = require('node:timers/promises');

const STEPS = Number(process.env.STEPS);
const statements = [
  'BEGIN',
  'BEGIN',
  'BEGIN IMMEDIATE',
  'BEGIN EXCLUSIVE',
  'COMMIT',
  'COMMIT',
  'ROLLBACK',
  'SAVEPOINT s',
  'ROLLBACK TO s',
  'RELEASE s',
  'SELECT count(*), sum(n) FROM t',
  'SELECT count(*), sum(n) FROM t',
  'INSERT INTO t VALUES ($n % 50, $n)',
  'REPLACE INTO t VALUES ($n % 50, $n)',
  'UPDATE t SET n = n + 1',
  'DELETE FROM t WHERE id % 3 = $n % 3',
];

let seed = Number(process.env.SEED);
function draw(count) {
  seed = (seed * 48271) % 2147483647;
  return seed % count;
}

function outcome(db, text, otherIsOpen) {
  try {
    return JSON.stringify(db.prepare(text).all());
  } catch (error) {
    // A stale reader that also meets a writer gets 5 from SQLite, and 517 from a node.
    return `${otherIsOpen && error.errcode === 517 ? 5 : error.errcode} ${error.message.split(':')[0]}`;
  }
}

async function contend() {
  while (!fs.existsSync('turn-0') || !fs.existsSync('second')) await sleep(1);
  const db = new DatabaseSync('t.db', { timeout: 5 });
  db.exec('PRAGMA journal_mode = WAL');
  for (let n = 0; n < STEPS; n++) {
    const copy = draw(2);
    const text = statements[draw(statements.length)].replaceAll('$n', n);
    if (copy !== Number(process.env.WASMATRIX_COPY)) continue;
    while (!fs.existsSync(`turn-${n}`)) await sleep(1);
    fs.appendFileSync('outcomes', `${n} c${copy} ${text}: ${outcome(db, text, fs.existsSync(`open-${1 - copy}`))}\n`);
    if (db.isTransaction) fs.writeFileSync(`open-${copy}`, '');
    else fs.rmSync(`open-${copy}`, { force: true });
    fs.writeFileSync(`turn-${n + 1}`, '');
  }
  while (!fs.existsSync(`turn-${STEPS}`)) await sleep(1);
  db.close();
}

if (process.env.WASMATRIX_COPY === '0') {
  const db = new DatabaseSync('t.db');
  db.exec('PRAGMA journal_mode = WAL; CREATE TABLE t (id INTEGER PRIMARY KEY, n)');
  db.close();
  fs.writeFileSync('turn-0', '');
}
if (process.env.WASMATRIX_COPY === '1') fs.writeFileSync('second', '');
const done = contend();

if (process.env.SERVES) {
  require('node:http')
    .createServer((req, res) => (req.url === '/outcomes' ? done.then(() => res.end(fs.readFileSync('outcomes'))) : res.end()))
    .listen(8080);
}
