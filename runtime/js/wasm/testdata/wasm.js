import open from 'wasmatrix:wasm';

const code = open('all.wasm');
const create = (call = (n) => n) => new WebAssembly.Instance(code, { js: { call } }).exports;

const [early, thing, changed] = [create(), {}, create()];
early.grow(1);
early.things.grow(1, thing);
changed.clear();

for (const n of [1, 2]) {
  test(`run ${n} finds an instance as the top level has left it`, () => {
    assert.deepEqual([early.count.value, early.load(0), early.things.length, early.things.get(1) === thing], [2n, 9, 2, true]);
    assert.equal(early.grow(100), 2);
    early.things.set(1, null);
    assert.throws(() => changed.bump(), /can't be saved/);
  });
}

test('values of all types pass, also through a table', () => {
  for (const swap of [early.swap, early.functions.get(1)]) assert.deepEqual(swap(0.5, -5n, 1e300, 'a'), ['a', 1e300, -5n, 0.5]);
  assert.deepEqual([early.functions.get(0), early.call(3), WebAssembly.Module.imports(code)[0].name], [null, 3, 'call']);
});

test('a memory moves while its instance waits for an import', () => {
  const kept = [];
  const { around, memory } = create((n) => (kept.push(new ArrayBuffer(1 << 20)), memory.grow(50), n));
  const before = memory.buffer;
  for (const n of [5, 6, 7]) assert.deepEqual([around(n), new Int32Array(memory.buffer)[1]], [n, n]);
  assert.ok(before.detached);
});

test("an instance reaches only its own memory, within the script's limit", () => {
  const { load, grow, memory } = create();
  for (const address of [65533, -4, 2 ** 31]) assert.throws(() => load(address), WebAssembly.RuntimeError);
  assert.equal(grow(4096), -1);
  assert.throws(() => memory.grow(4096), /--memory/);
  assert.equal(load(65532), 0);
});

test('a trap keeps all earlier stores, and no part of its own', () => {
  const { straddle, wipe, load, count } = create();
  assert.throws(() => straddle(65532), WebAssembly.RuntimeError);
  assert.throws(() => wipe(65520), WebAssembly.RuntimeError);
  assert.deepEqual([load(65532), count.value], [5, 40n]);
});

test('errors and endless recursion can be caught', () => {
  assert.equal(assert.throws(() => create(() => { throw thing; }).around(0)), thing);
  const { around } = create((n) => (n === 0 ? 0 : around(n - 1) + 1));
  assert.throws(() => around(1000), RangeError);
  assert.throws(() => early.recurse(), RangeError);
  assert.equal(around(40), 40);
});

test('references to functions stay in the instance', () => {
  for (const f of [() => early.plant(1), () => early.pointer.value, () => early.functions.set(0, 1), () => early.functions.grow(1, 1)]) {
    assert.throws(f, TypeError);
  }
});

test('any number of instances and references may come and go', () => {
  const all = Array.from({ length: 30 }, () => create());
  for (const one of [...all, ...all]) one.bump();
  assert.ok(all.every((one) => one.count.value === 3n));
  for (let n = 0; n < 5000; n++) early.swap(0, 0n, 0, new ArrayBuffer(40_000));
  assert.equal(early.things.get(1), thing);
});

test('an imported memory must fit, and bytes are refused', async () => {
  const link = (memory) => WebAssembly.instantiate(open('borrows.wasm'), { js: { memory } });
  const memory = new WebAssembly.Memory({ initial: 1 });
  await assert.rejects(link(memory), /doesn't fit/);
  memory.grow(1);
  await link(memory);
  assert.equal(new Uint8Array(memory.buffer)[65536], 97);
  await assert.rejects(link(memory), WebAssembly.LinkError);
  await assert.rejects(WebAssembly.instantiate(new Uint8Array(8)), /CompileError.*import the file/);
});

test('a module has its custom sections', () => {
  const named = (name) => WebAssembly.Module.customSections(code, name).map((buffer) => [...new Uint8Array(buffer)]);
  assert.deepEqual([named('tag'), named('none')], [[[7, 9], []], []]);
});
