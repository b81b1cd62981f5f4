// node:assert, but a test goes on after a failure. One of workerd's has hundreds of assertions.
import real from 'assert';

export function failures(what, error) {
  console.log(`failed: ${what}: ${`${error.message}`.replace(/\s+/g, ' ').slice(0, 300)}`);
}

const place = () => new Error().stack.split('\n').find((line, n) => n > 2 && line.includes('app.js'));

function lenient(name) {
  return (...args) => {
    const at = place().trim();
    try {
      return real[name](...args)?.catch((error) => failures(at, error));
    } catch (error) {
      failures(at, error);
    }
  };
}

const names = 'ok equal strictEqual notEqual notStrictEqual deepEqual deepStrictEqual match throws rejects'.split(' ');
const all = Object.assign(lenient('ok'), Object.fromEntries(names.map((name) => [name, lenient(name)])));
export const { ok, equal, strictEqual, notEqual, notStrictEqual, deepEqual, deepStrictEqual, match, throws, rejects } = all;
export default all;
