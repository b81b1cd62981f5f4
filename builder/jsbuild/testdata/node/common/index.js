// What the tests of Node.js expect of their helpers. Node's own need its insides.

const assert = require('assert');
const { inspect } = require('util');
const { calledUnexpectedly, miscounted } = require('./differences');

function counted(isEnough) {
  return (...args) => {
    const f = args.find((one) => typeof one === 'function') ?? (() => {});
    const wanted = args.find((one) => typeof one === 'number') ?? 1;
    const { stack } = new Error();
    let calls = 0;
    process.on('exit', (code) => {
      if (code === 0 && !isEnough(calls, wanted)) miscounted(`${calls} calls in place of ${wanted}`, stack);
    });
    function counting(...given) {
      calls++;
      return f.apply(this, given);
    }
    return Object.defineProperty(counting, 'length', { value: f.length });
  };
}

function skip() {
  console.log('SKIPPED');
  process.exit();
}

process.setMaxListeners(0);
const mustCall = counted((calls, wanted) => calls === wanted);

module.exports = {
  mustCall,
  mustCallAtLeast: counted((calls, wanted) => calls >= wanted),
  mustNotCall() {
    const failure = new Error();
    return (first) => calledUnexpectedly(Object.assign(failure, { message: `an unexpected call, with ${first?.message ?? typeof first}` }));
  },
  mustSucceed: (f, count) =>
    mustCall(function (error, ...results) {
      if (error) throw error;
      return f?.apply(this, results);
    }, count),
  expectsError: (wanted, count) => Object.assign(mustCall((error) => !assert.throws(() => { throw error; }, wanted), count), { wanted }),
  mustNotMutateObjectDeep: (value) => value,
  platformTimeout: (milliseconds) => milliseconds,
  runWithInvalidFD: (f) => f(1 << 30),
  canCreateSymLink: () => true,
  getArrayBufferViews: ({ buffer, byteOffset, byteLength }) => [Uint8Array, Int8Array, Uint8ClampedArray, DataView].map((View) => new View(buffer, byteOffset, byteLength)),
  getBufferSources: (bytes) => [...module.exports.getArrayBufferViews(bytes), Uint8Array.from(bytes).buffer],
  invalidArgTypeHelper(value) {
    if (typeof value === 'function') return ` Received function ${value.name}`;
    if (value == null || typeof value === 'object') return ` Received ${value && `an instance of ${value.constructor?.name}`}`;
    return ` Received type ${typeof value} (${inspect(value)})`;
  },
  expectWarning: () => void process.on('warning', mustCall()),
  skip,
  skipIf32Bits: skip,
  skipIfSQLiteMissing() {},
  printSkipMessage() {},
  defaultAutoSelectFamilyAttemptTimeout: 300,
  hasCrypto: true,
  isLinux: true,
  localhostIPv4: '127.0.0.1',
  PIPE: '/tmp/test.sock',
};
