const assert = require('node:assert');
const cp = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');
const { calling, next, run } = require('./cases');

const opening = "const db = new (require('node:sqlite').DatabaseSync)('/shop.db', { timeout: 60_000 });";
const command = (f) => ['-e', opening + calling(f)[1]];
const spawn = (f) => cp.spawn('node', command(f), { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
const same = assert.deepStrictEqual;

const db = new DatabaseSync('/shop.db', { timeout: 60_000 });
db.exec('CREATE TABLE counter (n); INSERT INTO counter VALUES (0)');
const count = () => db.prepare('SELECT n FROM counter').get().n;

run({
  async 'the path of a database follows a link before ..'() {
    fs.mkdirSync('/releases/7', { recursive: true });
    fs.symlinkSync('releases/7', '/current');
    new DatabaseSync('/current/../linked.db').exec('CREATE TABLE t (a)');
    same([fs.existsSync('/releases/linked.db'), fs.existsSync('/linked.db')], [true, false]);
  },

  async 'writers take turns'() {
    const add = () => {
      for (let n = 0; n < 10; n++) {
        db.exec('BEGIN IMMEDIATE');
        const before = db.prepare('SELECT n FROM counter').get().n;
        require('fs').appendFileSync('/tmp/log', 'a'); // the other writer must not have the files while it waits
        db.exec(`UPDATE counter SET n = ${before + 1}; COMMIT`);
      }
    };
    const children = [spawn(add), spawn(add)];
    await Promise.all(children.map((child) => next(child, 'spawn')));
    add();
    await Promise.all(children.map((child) => once(child, 'exit')));
    same([count(), fs.statSync('/tmp/log').size], [30, 30]);
  },

  async 'a child gets an error while its parent waits for it in a transaction'() {
    db.exec('BEGIN; UPDATE counter SET n = 40');
    const write = () => {
      console.log(db.prepare('SELECT n FROM counter').get().n);
      db.exec('PRAGMA busy_timeout = 20; UPDATE counter SET n = 0');
    };
    assert.throws(() => cp.execFileSync('node', command(write), { stdio: 'pipe' }), ({ stdout, message }) => `${stdout}` === "30\n" && /database is locked/.test(message));
    db.exec('COMMIT');
    same(count(), 40);
  },

  async 'the transaction of a killed child is rolled back'() {
    const child = spawn(() => {
      db.exec('BEGIN; UPDATE counter SET n = 0');
      process.send(0);
      for (;;);
    });
    await next(child);
    child.kill('SIGKILL');
    db.exec('UPDATE counter SET n = n + 1');
    same(count(), 41);
  },

  async 'a killed child leaves the files whole'() {
    fs.writeFileSync('/tmp/a', 'x'.repeat(1 << 20));
    const child = spawn(() => {
      const fs = require('fs');
      for (let n = 0; n < 4000; n++) fs.openSync('/tmp/a');
      for (process.send(0); ; fs.renameSync('/tmp/b', '/tmp/a')) fs.renameSync('/tmp/a', '/tmp/b'), fs.statSync('/shop.db');
    });
    await next(child);
    child.kill('SIGKILL');
    await once(child, 'exit');
    const left = ['/tmp/a', '/tmp/b'].filter(fs.existsSync);
    for (let n = 0; n < 200; n++) fs.openSync(left[0]); // the child's descriptors are free again
    same([left.length, fs.statSync(left[0]).size], [1, 1 << 20]);
  },
});
