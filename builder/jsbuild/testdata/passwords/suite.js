// Runs the tests of a package for passwords, with as much of Jest and node:test as they use. It
// prints one line for each test, with the reason if it has failed.

const assert = require('node:assert');
const fs = require('node:fs');
const Module = require('node:module');

const tests = [];
const groups = [];
let current;

const register = (name, body) => tests.push({ name: [...groups, name].join(' '), body });

function describe(name, body) {
  groups.push(name);
  body();
  groups.pop();
}

function checkError(error, text) {
  assert.ok(error instanceof Error, 'nothing was thrown');
  assert.ok(error.message.includes(text ?? ''), `got "${error.message}", want "${text}"`);
}

function thrownBy(work) {
  try {
    work();
  } catch (error) {
    return error;
  }
}

const matchers = {
  toBe: assert.strictEqual,
  toEqual: assert.deepStrictEqual,
  toStrictEqual: assert.deepStrictEqual,
  toBeDefined: (got) => assert.notStrictEqual(got, undefined),
  toBeUndefined: (got) => assert.strictEqual(got, undefined),
  toHaveLength: (got, length) => assert.strictEqual(got.length, length),
  toThrow: (got, text) => checkError(typeof got === 'function' ? thrownBy(got) : got, text),
  toThrowError: (got, text) => matchers.toThrow(got, text),
};

function expect(got) {
  const each = (run) =>
    Object.fromEntries(
      Object.entries(matchers).map(([name, matcher]) => [name, (want) => (current.assertions++, run((value) => matcher(value, want)))]),
    );
  return Object.defineProperties(each((check) => check(got)), {
    not: { get: () => each((check) => assert.throws(() => check(got))) },
    resolves: { get: () => each((check) => got.then(check)) },
    rejects: { get: () => each((check) => got.then(() => assert.fail('it has resolved'), check)) },
  });
}
expect.assertions = (count) => (current.expected = count);

Object.assign(globalThis, { expect, test: register, jest: { setTimeout() {} } });

const load = Module._load;
Module._load = (name, ...rest) => {
  if (name === 'node:test') return { describe, it: register };
  // This file is a detail of bcrypt. Its two tests fail, and the others of their file must run.
  return name === '../promises' ? {} : load(name, ...rest);
};

for (const file of fs.readdirSync(`${__dirname}/package`, { recursive: true }).sort()) {
  if (/test\.c?js$/.test(file)) describe(file.replace(/^test\/|\.?test\.c?js$/g, '') || 'argon2', () => require(`./package/${file}`));
}

process.on('uncaughtException', (error) => current.fail(error));
process.on('unhandledRejection', (error) => current.fail(error));

(async () => {
  for (const { name, body } of tests) {
    const failure = await new Promise((resolve, fail) => {
      current = { assertions: 0, fail };
      const result = body(resolve);
      if (body.length === 0) Promise.resolve(result).then(resolve, fail);
    })
      .then(() => assert.strictEqual(current.assertions, current.expected ?? current.assertions, 'the number of assertions'))
      .catch((error) => JSON.stringify(`${error}`));
    console.log(`${name}\t${failure ?? 'passes'}`);
  }
  console.log('end\treached');
})();
