// Runs each line of the input with the real driver that the first argument names, in the database of the second one.
// It prints the first value of each result.
const [driver, file] = process.argv.slice(2);

const opens = {
  sqlite3() {
    const db = new (require('sqlite3').Database)(file);
    return (text) => new Promise((done, fail) => db.get(text, (error, row) => (error ? fail(error) : done(row))));
  },
  better_sqlite3() {
    const db = require('better-sqlite3')(file);
    return (text) => {
      const statement = db.prepare(text);
      return statement.reader ? statement.get() : void statement.run();
    };
  },
  node_sqlite() {
    const db = new (require('node:sqlite').DatabaseSync)(file);
    return (text) => db.prepare(text).get();
  },
};

(async () => {
  const get = opens[driver]();
  for (const question of require('node:fs').readFileSync(0, 'utf8').split('\n')) {
    try {
      console.log(String(Object.values((await get(question)) ?? ['done'])[0]));
    } catch {
      console.log('error');
    }
  }
})();
