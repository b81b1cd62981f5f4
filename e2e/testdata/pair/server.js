// A server for several copies. Each answer begins with its version and the number of its copy.
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const items = require('./items');

const { V, WASMATRIX_COPY } = process.env;
const run = crypto.randomUUID();

/** It isn't safe for two copies at once. */
async function migrate() {
  if (V === 'broken') process.exit(1);
  if (fs.existsSync(`migrated-${V}`)) return;
  console.log('migrates to', V);
  await sleep(V === 'slow' ? 3000 : 200);
  fs.appendFileSync('migrations', `${V};`);
  fs.writeFileSync(`migrated-${V}`, '');
}

const paths = {
  '': () => run,
  store: items.store,
  all: () => items.all().join(' '),
  read: (name) => fs.readFileSync(name, 'utf8'),
  motto: (text) => fs.writeFileSync('motto.txt', text),
  claim: (name) => fs.writeFileSync(name, '', { flag: 'wx' }),
  slow: () => sleep(300, run),
  exit: () => process.exit(1),
  // It computes until another copy has created a file.
  spin(name) {
    console.log('spins for', name);
    while (!fs.existsSync(name));
  },
};

migrate().then(() =>
  require('node:http')
    .createServer(async (req, res) => {
      const [, path, word] = req.url.split('/');
      try {
        res.end(`v${V} c${WASMATRIX_COPY} ${(await paths[path](word)) ?? 'done'}`);
      } catch (error) {
        res.writeHead(500).end(error.message);
      }
    })
    .listen(8080),
);
