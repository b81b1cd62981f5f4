// Runs the tests of one file of workerd, with what its flag experimental adds.
import { failures } from './assert.js';
import * as tests from './test.js';

export * from './test.js';

globalThis.gc = () => {};

export default {
  async fetch(_request, env, ctx) {
    let passed = 0;
    for (const [name, one] of Object.entries(tests)) {
      try {
        if (one.test) passed += (await one.test({}, env, ctx), 1);
      } catch (error) {
        failures(`${name} throws`, error);
      }
    }
    console.log(`finished with ${passed} tests`);
    return new Response();
  },
};

// The library hides the class of storage.sql, so these reach it through the prototype of all objects.
const experimental = {
  prepare(text) {
    return (...args) => this.exec(text.trim(), ...args);
  },
  ingest(text) {
    const statements = text.split(';');
    const remainder = statements.pop();
    const rowsWritten = statements.reduce((sum, one) => sum + this.exec(`${one};`).rowsWritten, 0);
    return { remainder, rowsWritten, statementCount: statements.length };
  },
};
for (const [name, value] of Object.entries(experimental)) Object.defineProperty(Object.prototype, name, { value, writable: true });
