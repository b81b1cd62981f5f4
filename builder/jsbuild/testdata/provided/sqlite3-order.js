// sqlite3-order.txt is the output of Node.js 22 with sqlite3 6.0.1. No two calls of a scene race in that package.
const sqlite3 = require('sqlite3');

const [read, write] = ['SELECT 1 AS n UNION ALL SELECT 2', 'INSERT INTO t VALUES (1)'];
const overflow = 'SELECT abs(-9223372036854775807 - n) FROM (SELECT 1 AS n)';

const scenes = {
  'a callback passes a waiting close'(db, note) {
    db.run(write, () => db.run(write, () => db.get(read, note('get'))));
    db.close(note('close'));
  },
  'the callback of exec has the database for itself'(db, note) {
    db.exec(write, () => db.exec(write, note('inner')));
    db.exec(write, note('outer'));
  },
  'a callback within serialize waits'(db, note) {
    db.serialize();
    db.run(write, () => db.run(write, note('inner')));
    db.run(write, note('outer'));
  },
  'a callback after the second call of serialize waits'(db, note) {
    db.serialize(() => {
      db.run(write, note('first'));
      db.run(write, () => db.run(write, note('inner')));
      db.run(write, note('third'));
    });
  },
  'a statement keeps the database'(db, note) {
    db.serialize(() => {
      const statement = db.prepare(write);
      statement.run(note('first'));
      db.run(write, note('other'));
      statement.run(() => statement.run(note('third')).finalize(note('finalize')));
    });
  },
  'a plain call passes a waiting exec'(db, note) {
    db.run(write);
    db.exec(write, note('exec'));
    db.get(read, note('get'));
  },
  'parallelize ends with its function'(db, note) {
    db.serialize(() => {
      db.run(write, note('first'));
      db.parallelize(() => {});
      db.run(write, note('second'));
    });
  },
  'some callbacks come at once'(db, note) {
    db.wait(note('wait'));
    const statement = db.prepare(read);
    note('prepared')();
    db.wait(() => {
      statement.finalize(note('finalize'));
      statement.get(note('get'));
      note('returned')();
    });
  },
  'calls after close fail'(db, note) {
    db.close(() => {
      db.run(write, note('late'));
      note('close')();
    });
    db.run(write, note('waiting'));
  },
  'errors of each'(db, note) {
    db.serialize();
    db.each('SELECT * FROM none', note('row'), note('completed'));
    db.each(overflow, note('row'));
  },
  'a rejected statement drops its calls'(db, note) {
    db.prepare('CRATE TALE', note('prepare')).run(note('run')).finalize(note('finalize'));
  },
  'events precede callbacks'(db, note) {
    db.serialize();
    db.on('trace', (text) => note(text)());
    db.run('INSERT INTO t VALUES (?), ($b), (?)', { 1: "it's", $b: 1.5, 3: Buffer.from('a') });
    db.exec('SELECT 1');
  },
  'changes stay'(db, note) {
    db.serialize();
    db.run('INSERT INTO t VALUES (1), (2)');
    db.run(read, function () {
      note(this.changes)();
    });
  },
};

async function play(name, scene, early) {
  const notes = [];
  const note = (what) => (error) => notes.push(error ? `${what}: ${error.message}` : what);
  const db = await new Promise((done) => {
    const db = new sqlite3.Database(':memory:', () => {
      db.exec('CREATE TABLE t (v)', () => setTimeout(done, 0, db));
    });
    early?.(db, note);
  });
  scene(db, note);
  for (let round = 0; round < 3; round++) await new Promise((done) => db.wait(() => setTimeout(done)));
  console.log(JSON.stringify([name, ...notes]));
}

(async () => {
  for (const [name, scene] of Object.entries(scenes)) await play(name, scene);
  await play('the callback of open goes first', () => {}, (db, note) => db.all('SELECT * FROM t', note('all')));
})();
