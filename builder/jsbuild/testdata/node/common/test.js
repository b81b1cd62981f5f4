// node:test. Tests run one after another.

const assert = require('assert');
const { mustCall } = require('.');
const { stopped } = require('./differences');

function spy(f = () => {}) {
  const calls = [];
  function spying(...args) {
    const call = { arguments: args, this: this };
    calls.push(call);
    return (call.result = f.apply(this, args));
  }
  return Object.assign(spying, { mock: { calls, callCount: () => calls.length } });
}

async function run(...args) {
  const [body, cleanups] = [args.at(-1), []];
  function method(object, name, f) {
    const original = object[name];
    cleanups.push(() => (object[name] = original));
    return (object[name] = spy(f ?? original));
  }
  const context = { assert, test: run, after: (f) => cleanups.push(f), mock: { fn: spy, method } };
  if (args.some((one) => one.skip)) return;
  await Promise.try(body.length > 1 ? require('util').promisify(body) : body, context).catch(stopped);
  for (const cleanup of cleanups) await cleanup();
}

let queue = Promise.resolve();
const test = (...args) => (queue = queue.then(() => run(...args)).then(mustCall()));
const suite = (...args) => args.at(-1)();

module.exports = Object.assign(test, { test, it: test, suite, describe: suite, before: test, after: (f) => queueMicrotask(() => test(f)) });
