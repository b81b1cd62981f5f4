import { once } from 'node:events';
import Stream, { Duplex, PassThrough, Readable, Transform, Writable, pipeline as withCallback } from 'node:stream';
import { json, text } from 'node:stream/consumers';
import { finished, pipeline } from 'node:stream/promises';
import { ReadableStream as Imported } from 'node:stream/web';
import { inherits } from 'node:util';

// Records the events of a stream, and resolves with them at its close.
function record(stream, ...names) {
  const seen = [];
  for (const name of names) stream.on(name, (value) => seen.push(value === undefined ? name : `${name} ${value.code ?? value}`));
  return new Promise((resolve) => stream.on('close', () => resolve(seen)));
}

const sink = (chunks, options) => new Writable({ write: (chunk, _, done) => (chunks.push(chunk), setImmediate(done)), ...options });
const tick = () => new Promise((resolve) => setTimeout(resolve, 0));

test('a flowing stream emits its chunks, its end and its close', async () => {
  const chunks = ['a', Buffer.from('e282', 'hex'), Uint8Array.of(0xac), null];
  const stream = new Readable({ encoding: 'utf8', read: () => stream.push(chunks.shift()) });
  assert.deepEqual(await record(stream, 'data', 'end', 'error'), ['data a', 'data €', 'end']);
  assert.deepEqual([stream.readable, stream.readableEnded, stream.destroyed], [false, true, true]);
});

test('a paused stream gives as many bytes as are asked for', async () => {
  const stream = new Readable({ read() {} });
  for (const chunk of ['ab', 'cde']) stream.push(chunk);
  assert.deepEqual([`${stream.read(3)}`, stream.read(3)], ['abc', null]);
  stream.unshift('x');
  const pieces = [];
  stream.on('readable', () => {
    for (let piece; (piece = stream.read(2)) !== null; ) pieces.push(`${piece}`);
  });
  setTimeout(() => stream.push('fg'));
  setTimeout(() => stream.push(null));
  await once(stream, 'end');
  assert.deepEqual(pieces, ['xd', 'ef', 'g']);
});

test('a slow writer holds the reader back', async () => {
  let [made, written, ahead] = [0, 0, 0];
  const source = new Readable({ objectMode: true, highWaterMark: 2, read: () => source.push(made < 200 ? made++ : null) });
  const write = (n, _, done) => {
    assert.equal(n, written++);
    ahead = Math.max(ahead, made - n);
    setImmediate(done);
  };
  const options = { objectMode: true, highWaterMark: 2 };
  await pipeline(source, new PassThrough(options), new Writable({ ...options, write }));
  assert.ok(written === 200 && ahead <= 10, `${written} written, ${ahead} ahead`);
});

test('writes wait for each other, and drain', async () => {
  const chunks = [];
  const stream = sink(chunks, { highWaterMark: 3, final: (done) => (chunks.push('final'), done()) });
  const events = record(stream, 'drain', 'finish');
  assert.deepEqual([stream.write('ab'), stream.write('6364', 'hex'), stream.writableLength], [true, false, 4]);
  await once(stream, 'drain');
  stream.end('e', () => chunks.push('ended'));
  assert.deepEqual([await events, chunks.join()], [['drain', 'finish'], 'ab,cd,e,final,ended']);
});

test('corked writes go to writev together, after construct', async () => {
  const calls = [];
  const stream = new Writable({
    construct: (done) => setTimeout(() => (calls.push('construct'), done())),
    writev: (writes, done) => (calls.push(writes.map((w) => w.chunk).join('+')), done()),
  });
  stream.cork();
  stream.write('a');
  await finished(stream.end('b'));
  assert.deepEqual(calls, ['construct', 'a+b']);
});

test('mistakes become errors of the stream', async () => {
  const late = sink([]).end();
  const pushed = new Readable({ read() {} });
  const failing = new Writable({ write: (_chunk, _, done) => setImmediate(done, 'full') });
  const results = [];
  const events = [late, pushed, failing, new Readable().resume()].map((stream) => record(stream, 'error', 'finish'));
  late.write('a');
  for (const chunk of [null, 'a']) pushed.push(chunk);
  for (const chunk of 'ab') failing.write(chunk, (error) => results.push(error));
  assert.deepEqual((await Promise.all(events)).flat(), [
    'error ERR_STREAM_WRITE_AFTER_END', 'error ERR_STREAM_PUSH_AFTER_EOF', 'error full', 'error ERR_METHOD_NOT_IMPLEMENTED',
  ]);
  assert.deepEqual(results, ['full', 'full']);
  assert.equal(assert.throws(() => sink([]).write(1)).code, 'ERR_INVALID_ARG_TYPE');
});

test('a pipeline connects iterables, transforms and functions', async () => {
  const upper = new Transform({ transform: (chunk, _, done) => done(null, `${chunk}`.toUpperCase()), flush: (done) => done(null, '!') });
  async function* double(source) {
    for await (const chunk of source) yield* [...`${chunk}`].map((c) => c + c);
  }
  const chunks = [];
  await pipeline(['a', 'b'], upper, double, sink(chunks));
  assert.equal(chunks.join(''), 'AABB!!');
  assert.deepEqual(await pipeline(Readable.from(['[1', ']']), new PassThrough(), json), [1]);
  const open = sink(chunks);
  await pipeline(Readable.from('c'), open, { end: false });
  assert.ok(open.writable);
});

test('an error or an abort destroys the whole pipeline', async () => {
  const stages = () => [new Readable({ read() {} }), new PassThrough(), sink([])];
  for (const at of [0, 1, 2]) {
    const all = stages();
    const failed = new Promise((resolve) => withCallback(all, resolve));
    all[at].destroy(at === 2 ? undefined : new RangeError('x'));
    assert.equal((await failed).code ?? 'x', at === 2 ? 'ERR_STREAM_PREMATURE_CLOSE' : 'x');
    assert.ok(all.every((stream) => stream.destroyed));
  }
  await assert.rejects(pipeline(...stages(), { signal: AbortSignal.timeout(1) }), 'AbortError');
});

test('a loop ends its source, and gets its errors', async () => {
  let ended = false;
  function* count() {
    try {
      for (let n = 0; ; n++) yield n;
    } finally {
      ended = true;
    }
  }
  const stream = Readable.from(count());
  for await (const n of stream) if (n === 2) break;
  await tick();
  assert.ok(stream.destroyed && ended);
  assert.deepEqual(await Readable.from(count()).drop(1).filter((n) => n % 2).map(async (n) => n * 2).take(2).toArray(), [2, 6]);
  await assert.rejects(Readable.from([1, 2]).map(() => Promise.reject(new RangeError('x'))).toArray(), RangeError);
  await assert.rejects(text(new Readable({ read() { this.destroy(new RangeError('x')); } })), RangeError);
});

test('a stream pipes to several targets, and can be unpiped', async () => {
  const [source, a, b] = [new PassThrough(), [], []];
  const [first, second] = [source.pipe(sink(a, { highWaterMark: 1 })), source.pipe(sink(b))];
  source.write('1');
  await once(first, 'drain');
  source.unpipe(second).end('2');
  await finished(first);
  assert.deepEqual([a.join(), b.join(), second.writableEnded], ['1,2', '1', false]);
});

test('a Duplex closes after both sides have ended', async () => {
  const duplex = new Duplex({ allowHalfOpen: false, read: () => duplex.push(null), write: (_chunk, _, done) => done() });
  assert.deepEqual(await record(duplex.resume(), 'end', 'finish'), ['end', 'finish']);
  assert.ok([Stream, Readable, Writable].every((type) => duplex instanceof type) && !(new Readable() instanceof Writable));
});

test('old packages inherit without class', async () => {
  function Twice(options) {
    Transform.call(this, options);
  }
  inherits(Twice, Transform);
  Twice.prototype._transform = (chunk, _, done) => done(null, `${chunk}${chunk}`);
  const legacy = new Stream();
  const result = text(legacy.pipe(new Twice()).pipe(PassThrough()));
  legacy.emit('data', 'a');
  legacy.emit('end');
  assert.equal(await result, 'aa');
});

test('streams convert to and from those of the web', async () => {
  assert.equal(Imported, ReadableStream);
  const through = new PassThrough();
  const piped = new Response('héllo').body.pipeTo(Writable.toWeb(through));
  assert.equal(await new Response(Readable.toWeb(through)).text(), 'héllo');
  await piped;
  const chunks = [];
  const web = new WritableStream({ write: (chunk) => void chunks.push(chunk), close: () => void chunks.push('closed') });
  await pipeline(Readable.fromWeb(new Response('a').body), Duplex.fromWeb(new TransformStream()), Writable.fromWeb(web));
  assert.equal(chunks.join(), 'a,closed');
  const source = new Readable({ read() {} });
  await Readable.toWeb(source).cancel();
  assert.ok(source.destroyed);
  await assert.rejects(text(Readable.fromWeb(new ReadableStream({ pull: (c) => c.error(new RangeError('x')) }))), RangeError);
});

// The listener was called again at once, so the missing bytes never arrived.
test('a reader that waits for more bytes lets other tasks run', async () => {
  const stream = new PassThrough();
  stream.write('a');
  setImmediate(() => stream.write('b'));
  let tries = 0;
  const got = await new Promise(function read(resolve) {
    const chunk = stream.read(2);
    if (chunk || ++tries > 10) resolve(chunk);
    else stream.once('readable', () => read(resolve));
  });
  assert.equal(`${got}`, 'ab');
});

test('an empty stream does not end while it is paused', async () => {
  const stream = new Readable({ read: () => (stream.push(null), stream.push('')) }).resume().pause();
  await tick();
  assert.equal(stream.readableEnded, false);
  await once(stream.resume(), 'end');
});

test('a stream flows again after its other readers have left', async () => {
  const [first, second] = [Readable.from(['a', 'b']), Readable.from(['a', 'b'])];
  const full = first.on('data', Date.now).pipe(new Writable({ highWaterMark: 1, write() {} }));
  second.on('readable', Date.now).on('data', Date.now);
  await tick();
  await Promise.all([finished(first.unpipe(full)), finished(second.removeAllListeners('readable'))]);
});

test('a pipeline returns the output of its last generator', async () => {
  async function* double(source) {
    for await (const chunk of source) yield chunk + chunk;
  }
  assert.equal(await text(withCallback(Readable.from(['a', 'b']), double, () => {})), 'aabb');
});

test("a pipeline reports the error of a generator, and not the abort of the generator's source", async () => {
  async function* parse(source) {
    for await (const chunk of source) yield JSON.parse(chunk);
  }
  const source = new PassThrough();
  source.write('{');
  assert.equal(await pipeline(source, parse, sink([])).catch((error) => error.name), 'SyntaxError');
});

// The fetch of undici relies on these.
test('finished and the predicates take a stream of the web', async () => {
  const facts = (stream) => [Stream.isReadable(stream), Stream.isDisturbed(stream), Stream.isErrored(stream)];
  const [good, bad] = [Imported.from(['a']), new Imported({ start: (controller) => controller.error('lost') })];
  assert.deepEqual(facts(good), [true, false, false]);
  await Promise.all([finished(good), finished(good), text(good)]);
  assert.equal(await finished(bad).catch(String), 'lost');
  assert.deepEqual([facts(good), facts(bad)], [[false, true, false], [false, false, true]]);
});

test('an aborted pipeline does not wait for a target that has stalled', async () => {
  for (const target of [new TransformStream().writable, new Writable({ construct() {} })]) {
    const controller = new AbortController();
    const result = pipeline(Readable.from(['a']), target, { signal: controller.signal }).catch((error) => error.name);
    await tick();
    controller.abort();
    assert.equal(await result, 'AbortError');
  }
});
