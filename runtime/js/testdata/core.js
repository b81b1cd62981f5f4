const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

test('timers run in the order of their times, after microtasks', async () => {
  const order = [];
  setTimeout(() => order.push('late'), 1000);
  setTimeout((what) => order.push(what), 0, 'first');
  setImmediate(() => order.push('second'));
  clearTimeout(setTimeout(() => order.push('cleared'), 0));
  queueMicrotask(() => order.push('microtask'));
  await sleep(1);
  assert.deepEqual(order.slice(0, 3), ['microtask', 'first', 'second']);
  assert.ok(!order.includes('cleared'));
});

test('an interval repeats until it clears itself', async () => {
  let count = 0;
  await new Promise((resolve) => {
    const id = setInterval(() => {
      if (++count === 3) resolve(clearInterval(id));
    }, 1);
  });
  await sleep(5);
  assert.equal(count, 3);
});

test('endless recursion throws', () => {
  let depth = 0;
  const recurse = () => 1 + recurse(depth++);
  assert.throws(recurse, RangeError);
  assert.ok(depth > 1500, `depth ${depth}`);
  assert.throws(() => JSON.parse('['.repeat(1e6)));
});

test('a stack begins with the message', () => {
  assert.ok(new TypeError('wrong').stack.startsWith('TypeError: wrong\n    at '), new TypeError('wrong').stack);
});

test('the functions of the host are hidden', () => assert.equal(globalThis.__host, undefined));

test('Array.fromAsync makes ordinary arrays', async () => {
  assert.deepEqual({ ...(await Array.fromAsync([1, Promise.resolve(2)], (n) => n * 2)) }, { 0: 2, 1: 4 });
});

test('absent globals stay undefined, and their errors say why', () => {
  assert.equal(typeof WebAssembly, 'undefined');
  assert.throws(() => new HTMLRewriter(), /^ReferenceError: HTMLRewriter is not defined: this script was bundled without it/);
  assert.throws(() => Buffer.from(''), /nodejs_compat/);
  assert.throws(() => mistyped, /^ReferenceError: mistyped is not defined$/);
});
