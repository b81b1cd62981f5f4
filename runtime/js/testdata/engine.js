// Faults that one version of the engine has had.

const pause = () => new Promise((resolve) => setTimeout(resolve, 1));

function forceCollection() {
  for (let n = 0; n < 40; n++) {
    const cycle = { bytes: new Uint8Array(1 << 20), others: Array.from({ length: 50 }, () => [n]) };
    cycle.self = cycle;
  }
}

// An event stream trapped after 249 messages.
test('a waiting function survives if only its closure is known', async () => {
  const senders = [];
  const received = [];
  (async () => {
    const queue = [];
    let wake;
    senders.push((message) => {
      queue.push(message);
      wake();
    });
    for (;;) {
      await new Promise((resolve) => (wake = resolve));
      received.push(...queue.splice(0));
    }
  })();
  for (const message of 'abc') {
    forceCollection();
    senders[0](message);
    await pause();
  }
  assert.equal(received.join(''), 'abc');
});

test('closures and arguments keep the variables of an abandoned generator', async () => {
  const bodies = ['yield () => kept', 'yield ((all) => () => all[0])(arguments)'];
  for (const source of bodies.flatMap((body) => [`function* (kept, cycle) { ${body} }`, `async function* (kept, cycle) { ${body} }`])) {
    const start = (cycle) => (cycle.generator = Function(`return ${source}`)()({ word: 'kept' }, cycle)).next();
    const read = (await start({})).value;
    await pause();
    forceCollection();
    assert.deepEqual(read(), { word: 'kept' }, source);
  }
});

test('a waiting function that nothing knows is freed', () => {
  for (let n = 0; n < 100; n++) {
    (async (bytes, wake) => {
      await new Promise((resolve) => (wake = () => resolve(bytes)));
    })(new Uint8Array(1 << 20));
  }
});

// It showed the elements of a freed array.
test('push leaves holes empty', () => {
  JSON.parse('[1,2,3,4,5,6]');
  const longer = [7];
  longer.length = 5;
  for (const [array, keys] of [[new Array(5), '5'], [longer, '0,5']]) {
    assert.equal(array.push(1), 6);
    assert.equal(Object.keys(array).join(), keys);
  }
});

test('appending to the name of a property gives another name', () => {
  for (let length = 1; length < 30; length++) {
    const name = () => Object.keys(JSON.parse(`{"${'z'.repeat(length)}":1}`))[0];
    assert.equal(Object.keys({ [name() + 's']: 1, [name() + 's']: 2 }).length, 1);
  }
});

test('sort takes few comparisons for identical values, also if the comparator never returns 0', () => {
  let calls = 0;
  Array(1000).fill(1).sort((a, b) => (++calls && a > b ? 1 : -1));
  assert.equal(calls < 15000, true);
});

test('asUintN is never negative', () => {
  assert.deepEqual([64, 32, '8', 0].map((bits) => BigInt.asUintN(bits, -2n)), [2n ** 64n - 2n, 2n ** 32n - 2n, 254n, 0n]);
  assert.throws(() => BigInt.asUintN(-1, 1n), RangeError);
});

test('RegExp.escape takes long joined texts', () => {
  assert.ok(RegExp.escape('_'.repeat(9000) + '.'.repeat(9000)) === '_'.repeat(9000) + '\\.'.repeat(9000));
});

test('the stack of an error is an own, hidden and writable property', () => {
  for (const error of [new Error('a'), new (class extends TypeError {})(), assert.throws(() => null.a)]) {
    const { value, ...flags } = Object.getOwnPropertyDescriptor(error, 'stack');
    assert.deepEqual([typeof value, flags], ['string', { writable: true, enumerable: false, configurable: true }]);
    delete error.stack;
    assert.ok(!('stack' in error));
  }
});

test('a lack of memory rejects the promise of an async function', async () => {
  const allocate = async () => new Uint8Array(await (1 << 30));
  await assert.rejects(allocate, /out of memory/);
});

test('a frozen object can get private members', () => {
  const Frozen = function () { Object.freeze(this); };
  assert.equal(new (class extends Frozen { #a = 1; #b() { return this.#a; } c() { return this.#b(); } })().c(), 1);
});

test('take accepts a huge limit', () => assert.deepEqual([...[1].values().take(2 ** 60)], [1]));

test('a stored pattern may have the flags u and v', () => assert.ok(new RegExp('[\\w--\\d]', 'uv').test('a')));

test('greedy loops need no memory for each character', () => {
  const url = `data:a;base64,${'abcd'.repeat(1 << 20)}`;
  for (const pattern of [/^data:.+;base64,(.*)$/, /,([a-d]{2,})$/, /,(?=((?:abcd)+))/]) {
    assert.equal(pattern.exec(url)[1].length, 4 << 20);
  }
});

test('greedy loops give back each step', () => {
  const text = [...'aaaa😀😀😀bb😀c'];
  for (let n = 0; n <= text.length; n++) {
    const find = (source) => new RegExp(source, 'u').exec(text.join(''))?.[1];
    const start = text.slice(0, text.length - n).join('');
    assert.equal(find(`^(.*).{${n}}`), start);
    assert.equal(find(`^(?=(.{2,}).{${n}})(?!.*x)`), start.length < 2 ? undefined : start);
    assert.equal(find(`$(?<=.{${n}}(.*))`), text.slice(n).join(''));
  }
});

// Express died at its 65th upload, because each allocation counted as 8 bytes.
test('cycles are collected while the memory is nearly full', () => {
  const kept = new Uint8Array(22 << 20);
  forceCollection();
  for (let n = 0; n < 10_000; n++) {
    const cycle = { text: 'a'.repeat(3000) };
    cycle.self = cycle;
  }
  assert.equal(kept.length, 22 << 20);
});

const large = 10 << 20;
for (const [name, allocate] of Object.entries({
  'a buffer': () => new ArrayBuffer(large),
  'a grown buffer': () => new ArrayBuffer(1).transfer(large),
  'a text': () => 'a'.repeat(large),
  'a joined text': () => Array(7 << 10).fill('a'.repeat(1 << 10)).join(''),
  'an array': () => Array.prototype.toReversed.call({ length: large / 8 }),
})) {
  test(`garbage makes room for ${name}`, () => {
    let cycle = { bytes: new Uint8Array(24 << 20) };
    cycle.self = [cycle];
    cycle = null;
    assert.ok(allocate());
  });
}

test('a script recovers from filling its memory with cycles', () => {
  const fill = () => {
    for (let last = {}; ; ) last = last.next = { last, text: 'a'.repeat(3000) };
  };
  for (let n = 0; n < 3; n++) {
    assert.throws(fill);
    assert.equal(Array.from({ length: 1000 }, () => ['a'.repeat(3000)]).length, 1000);
  }
});

test('a script recovers from filling its memory with cycles that it drops later', () => {
  let last = {};
  try {
    for (;;) last = last.next = { last, text: 'a'.repeat(3000) };
  } catch {
    last = null;
  }
  assert.equal([].concat('a'.repeat(3000)).length, 1);
});

test('nextTick of a Worker is a microtask, as in workerd', async () => {
  const order = [];
  queueMicrotask(() => order.push('microtask'));
  require('node:process').nextTick(() => order.push('tick'));
  await null;
  assert.deepEqual(order, ['microtask', 'tick']);
});

// The getter ran while a large allocation could collect, and a collection met a half-moved shape.
test('the prototype of a new buffer may come from a getter that allocates', () => {
  const get = () => {
    const table = {};
    for (let n = 0; n < 3000; n++) table[`key${n}`] = n;
    return ArrayBuffer.prototype;
  };
  assert.equal(Reflect.construct(ArrayBuffer, [8], new Proxy(function () {}, { get })).byteLength, 8);
});

test('cached shapes give way to a large allocation', () => {
  for (let round = 0; round < 4; round++) {
    const prototype = { bytes: new Uint8Array(18 << 20) };
    for (let n = 0; n < 2000; n++) Object.create(prototype).n = n;
  }
});

test('a long text that a script keeps shares its long pieces', () => {
  const [piece, all] = ['x'.repeat(600), []];
  for (let n = 0; n < 100; n++) {
    let text = `${n}`;
    for (let k = 0; k < 8; k++) text += 'y'.repeat(40);
    for (let k = 0; k < 1000; k++) text += piece;
    all.push(text);
  }
  assert.equal(all[99].length, 600_322);
});

test('replace needs only the memory of its result', () => {
  assert.equal('x'.repeat(18 << 20).replace(/^x+/, 'y'), 'y');
});
