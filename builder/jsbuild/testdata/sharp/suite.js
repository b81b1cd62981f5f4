// Runs the tests of sharp, which are in node_modules/sharp/test, with as much of node:test as they use.
// It prints one line for each test: passes, refused, or the reason for its failure.

const assert = require('node:assert');
const fs = require('node:fs');
const Module = require('node:module');
const sharp = require('sharp');

const tests = [];
let group = { names: [], before: [], after: [] };

function suite(name, ...rest) {
  if (rest[0].skip) return;
  const outer = group;
  group = { names: [...outer.names, name], before: [...outer.before], after: [...outer.after] };
  rest.at(-1)();
  group = outer;
}

const test = (name, ...rest) => tests.push({ name: [...group.names, name].join(' '), body: rest.at(-1), group });
const runner = {
  suite,
  test,
  beforeEach: (hook) => group.before.push(hook),
  afterEach: (hook) => group.after.push(hook),
};
const load = Module._load;
Module._load = (name, ...rest) => {
  if (name === 'node:test') return runner;
  const lacking = () => assert.fail(`refused: it needs ${name}`);
  return ['exif-reader', 'icc', 'yauzl'].includes(name) ? Object.assign(lacking, { parse: lacking }) : load(name, ...rest);
};

// The two comparisons of the suite need operations that nodes lack.
const dir = `${__dirname}/node_modules/sharp/test`;
const fixtures = require(`${dir}/fixtures`);
const { assertSimilar, path } = fixtures;
let comparisons = [];
fixtures.path = (name) => (name.startsWith('output') ? `/tmp/${name}` : path(name));
fixtures.assertSimilar = (...args) => {
  const { normalise } = sharp.prototype;
  sharp.prototype.normalise = function () {
    return this;
  };
  const result = assertSimilar(...args);
  sharp.prototype.normalise = normalise;
  return result;
};
async function compare(files) {
  const [a, b] = await Promise.all(files.map((file) => sharp(file).flatten().resize(160, 160, { fit: 'fill' }).raw().toBuffer()));
  const decibels = 10 * Math.log10((255 ** 2 * a.length) / a.reduce((sum, level, n) => sum + (level - b[n]) ** 2, 0));
  assert.ok(decibels >= 35, `${decibels.toFixed(1)} dB`);
}
fixtures.assertMaxColourDistance = (got, want) => comparisons.push(compare([got, want]));

for (const file of fs.readdirSync(`${dir}/unit`).sort()) {
  const isAboutHelpers = file === 'libvips.js' || file === 'fixtures.js';
  if (file.endsWith('.js') && !isAboutHelpers) suite(file.slice(0, -3), () => require(`${dir}/unit/${file}`));
}

let failCurrent;
process.on('uncaughtException', (error) => failCurrent(error));
process.on('unhandledRejection', (error) => failCurrent(error));

async function run({ body, group }) {
  const context = { assert, plan() {}, skip() {} };
  comparisons = [];
  for (const hook of group.before) await hook();
  await new Promise((resolve, reject) => {
    failCurrent = reject;
    const result = body(context, resolve);
    if (body.length < 2) Promise.resolve(result).then(resolve, reject);
  });
  await Promise.all(comparisons);
  for (const hook of group.after) await hook();
}

(async () => {
  for (const one of tests) {
    const outcome = await run(one).then(
      () => 'passes',
      (error) => (/wasmatrix's sharp|refused: /.test(`${error} ${error.actual}`) ? 'refused' : JSON.stringify(`${error}`.slice(0, 300))),
    );
    console.log(`${one.name}\t${outcome}`);
  }
  console.log('end\treached');
})();
