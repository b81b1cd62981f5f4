// What the tests of Node.js expect of their helpers. Node's own need its insides.

const assert = require('assert');
const { inspect } = require('util');

function counted(isEnough) {
  return (...args) => {
    const f = args.find((one) => typeof one === 'function') ?? (() => {});
    const wanted = args.find((one) => typeof one === 'number') ?? 1;
    const failure = new Error();
    let calls = 0;
    process.on('exit', (code) => {
      if (code === 0 && !isEnough(calls, wanted)) throw Object.assign(failure, { message: `${calls} calls in place of ${wanted}` });
    });
    function counting(...given) {
      calls++;
      return f.apply(this, given);
    }
    return Object.defineProperty(counting, 'length', { value: f.length });
  };
}

process.setMaxListeners(0);
const mustCall = counted((calls, wanted) => calls === wanted);

module.exports = {
  mustCall,
  mustCallAtLeast: counted((calls, wanted) => calls >= wanted),
  mustNotCall: () => (first) => assert.fail(`an unexpected call, with ${first?.message ?? typeof first}`),
  mustSucceed: (f, count) =>
    mustCall(function (error, ...results) {
      if (error) throw error;
      return f?.apply(this, results);
    }, count),
  expectsError: (wanted, count) => mustCall((error) => !assert.throws(() => { throw error; }, wanted), count),
  mustNotMutateObjectDeep: (value) => value,
  platformTimeout: (milliseconds) => milliseconds,
  runWithInvalidFD: (f) => f(1 << 30),
  canCreateSymLink: () => true,
  getArrayBufferViews: ({ buffer, byteOffset, byteLength }) => [Uint8Array, Int8Array, DataView].map((View) => new View(buffer, byteOffset, byteLength)),
  getBufferSources: (bytes) => [...module.exports.getArrayBufferViews(bytes), Uint8Array.from(bytes).buffer],
  invalidArgTypeHelper(value) {
    if (typeof value === 'function') return ` Received function ${value.name}`;
    if (value == null || typeof value === 'object') return ` Received ${value && `an instance of ${value.constructor?.name}`}`;
    return ` Received type ${typeof value} (${inspect(value)})`;
  },
  skip() {
    console.log('SKIPPED');
    process.exit();
  },
  skipIfSQLiteMissing() {},
  printSkipMessage() {},
  hasCrypto: true,
  isLinux: true,
  localhostIPv4: '127.0.0.1',
  PIPE: '/tmp/test.sock',
};
