// Runs the tests in the directory test with Mocha, and prints a line for each.
// They write beside their own files, so they run in a copy.
const fs = require('node:fs');
const Mocha = require('mocha');
const { name, skipped } = require('./suite.json');

fs.cpSync('/app/test', '/tmp/suite/test', { recursive: true });
fs.symlinkSync('/app/node_modules', '/tmp/suite/node_modules');
fs.writeFileSync('/tmp/suite/index.js', 'module.exports = globalThis.standIn');
globalThis.standIn = require(name);
process.chdir('/tmp/suite');

// The suite of sqlite3 expects a large database from a script of its own.
if (name === 'sqlite3')
  new (require('node:sqlite').DatabaseSync)('test/support/big.db').exec(
    'CREATE TABLE foo AS SELECT value AS id, hex(value) AS txt FROM generate_series(0, 99999)',
  );

// A failed assertion of Chai doesn't end its test, so that a missing check of arguments hides no wrong result.
let failures = [];
const { assert } = require('chai').Assertion.prototype;
require('chai').Assertion.prototype.assert = function (...args) {
  try {
    assert.apply(this, args);
  } catch (error) {
    failures.push(error);
  }
};

const print = (test, error) => {
  const failure = [...new Set([...failures, error ?? ''].map(String))].join('\n').trim();
  console.log(`RESULT ${JSON.stringify({ name: test.fullTitle(), failure })}`);
  failures = [];
};
function reporter(runner) {
  runner.suite.eachTest((test) => {
    test.pending ||= skipped.some((start) => test.fullTitle().startsWith(start));
  });
  runner.on('pass', (test) => print(test)).on('fail', print);
}
const mocha = new Mocha({ reporter, timeout: 120_000 });
for (const file of fs.readdirSync('test').sort()) if (file.endsWith('.js')) mocha.addFile(`/tmp/suite/test/${file}`);
mocha.run(() => process.exit(0));
