// node:test. Tests run one after another, and the first failure ends the process.

const assert = require('assert');
const { mustCall } = require('.');

async function run(...args) {
  const [body, cleanups] = [args.at(-1), []];
  const context = { assert, test: run, after: (f) => cleanups.push(f) };
  if (args.some((one) => one.skip)) return;
  await (body.length > 1 ? require('util').promisify(body) : body)(context);
  for (const cleanup of cleanups) await cleanup();
}

let queue = Promise.resolve();
const test = (...args) => (queue = queue.then(() => run(...args)).then(mustCall()));
const suite = (...args) => args.at(-1)();

module.exports = Object.assign(test, { test, it: test, suite, describe: suite, before: test, after: (f) => queueMicrotask(() => test(f)) });
