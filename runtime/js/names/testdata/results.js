// Each of these calls once gave another result than in Node.js, most of them without an error. The program prints the checks that fail.

const assert = require('node:assert/strict');
const events = require('node:events');
const fs = require('node:fs');
const http = require('node:http');
const net = require('node:net');
const { Duplex, PassThrough, Readable, Stream, Transform, Writable, compose, promises: { finished, pipeline } } = require('node:stream');
const { text } = require('node:stream/consumers');
const { inherits, inspect } = require('node:util');
const zlib = require('node:zlib');

const { once } = events;
const dir = fs.mkdtempSync(`${require('node:os').tmpdir()}/results`);
const sink = (chunks = []) => new Writable({ write: (chunk, _, done) => (chunks.push(`${chunk}`), done()) });
const turn = () => new Promise(setImmediate);

async function withServer(server, use) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  try {
    await use({ host: '127.0.0.1', port: server.address().port });
  } finally {
    server.close().closeAllConnections?.();
  }
}

const checks = {
  'a search in UTF-16 finds only whole characters'() {
    const bytes = Buffer.from('\u6100\u0100a\u6100\u0100', 'utf16le');
    assert.deepEqual([bytes.indexOf('a', 0, 'utf16le'), bytes.lastIndexOf('a', 'utf16le'), bytes.includes('a', 6, 'ucs2')], [4, 4, false]);
  },

  'copy fills any typed array'() {
    const target = new Uint16Array(1);
    assert.deepEqual([Buffer.of(1, 1, 1).copy(target), target[0]], [2, 257]);
  },

  'inspect follows INSPECT_MAX_BYTES, and shows the properties of a Buffer'() {
    const module = require('node:buffer');
    module.INSPECT_MAX_BYTES = 1;
    const shown = [inspect(Object.assign(Buffer.of(1, 2), { name: 'a' })), Buffer.of(3).inspect()];
    module.INSPECT_MAX_BYTES = 50;
    assert.deepEqual(shown, ["<Buffer 01 ... 1 more byte, name: 'a'>", '<Buffer 03>']);
  },

  'tracingChannel checks its channels'() {
    for (const given of [1, { start: 'a' }]) {
      assert.throws(() => require('node:diagnostics_channel').tracingChannel(given), { code: 'ERR_INVALID_ARG_TYPE' });
    }
  },

  'node:events sees the listeners of an EventTarget'() {
    const target = new EventTarget();
    target.addEventListener('a', turn);
    events.setMaxListeners(3, target);
    assert.deepEqual([events.getEventListeners(target, 'a'), events.getMaxListeners(target)], [[turn], 3]);
  },

  async 'a pipe reports what its target throws as an error of the target'() {
    const target = Readable.from([{}]).pipe(sink());
    assert.equal((await once(target, 'error'))[0].code, 'ERR_INVALID_ARG_TYPE');
  },

  async 'unpipe removes one of two pipes to the same target'() {
    const [source, chunks] = [new PassThrough(), []];
    const target = source.pipe(source.pipe(sink(chunks)));
    source.unpipe(target).write('a');
    await turn();
    source.unpipe(target).resume().write('b');
    await turn();
    assert.deepEqual(chunks, ['a']);
  },

  'the pipe of an old stream destroys its target if the source closes early'() {
    const source = new Stream();
    const target = source.pipe(sink());
    source.emit('close');
    assert.deepEqual([target.destroyed, source.listenerCount('data')], [true, 0]);
  },

  async 'a pipeline fails if somebody else ends its target'() {
    const [source, target] = [new PassThrough(), sink()];
    const piped = pipeline(source, target);
    target.end();
    await assert.rejects(piped, { code: 'ERR_STREAM_PREMATURE_CLOSE' });
    assert(source.destroyed);
  },

  async 'the function of a pipeline may leave its loop'() {
    const first = await pipeline(Readable.from(['a', 'b', 'c']), async (source) => {
      for await (const chunk of source) return chunk;
    });
    assert.equal(first, 'a');
  },

  async 'pipeline and finished leave later errors to the caller'() {
    const [last, cleaned] = [new PassThrough(), sink().end()];
    await pipeline(['a'], last);
    await finished(cleaned, { cleanup: true });
    assert.deepEqual([last.listenerCount('error'), cleaned.listenerCount('error')], [0, 0]);
  },

  async 'a generator in the middle of a pipeline may leave its loop'() {
    const [source, chunks] = [new PassThrough(), []];
    async function* head(input) {
      for await (const chunk of input) return yield chunk;
    }
    source.write('a');
    await pipeline(source, head, sink(chunks));
    assert.deepEqual([chunks, source.destroyed], [['a'], true]);
  },

  async 'a failed pipeline ends after its streams and its generator'() {
    const seen = [];
    const destroy = (error, done) => setImmediate(() => (seen.push('closed'), done(error)));
    const target = new Writable({ write: (_chunk, _, done) => done(new RangeError('full')) });
    async function* source() {
      try {
        for (;;) yield 'a';
      } finally {
        await turn();
        seen.push('returned');
      }
    }
    await assert.rejects(pipeline(source, new PassThrough({ destroy }), target), RangeError);
    assert.deepEqual(seen.sort(), ['closed', 'returned']);
  },

  async 'a source that aborts its pipeline at once destroys the later streams'() {
    const [controller, target] = [new AbortController(), sink()];
    const source = () => (controller.abort(), ['a']);
    await assert.rejects(pipeline(source, target, { signal: controller.signal }), { name: 'AbortError' });
    assert(target.destroyed);
  },

  async 'a pipeline keeps few chunks although its target never waits'() {
    function* source() {
      for (let n = 0; n < 1000; n++) yield Buffer.allocUnsafe(1 << 20);
    }
    await pipeline(source, new Writable({ write: (_chunk, _, done) => done() }));
  },

  async 'a pipeline refuses a closed target, and a function without a result'() {
    await assert.rejects(pipeline(Readable.from(['a']), sink().destroy()), { code: 'ERR_STREAM_UNABLE_TO_PIPE' });
    await assert.rejects(pipeline(['a'], () => {}), { code: 'ERR_INVALID_RETURN_VALUE' });
  },

  async 'the output of a pipeline waits for a late reader'() {
    async function* same(input) {
      yield* input;
    }
    const { promise, resolve } = Promise.withResolvers();
    const output = Stream.pipeline(['a', 'b'], same, resolve);
    await promise;
    assert.deepEqual([output.listenerCount('error'), await output.toArray()], [0, ['a', 'b']]);
  },

  async 'a function of a pipeline can loop over an old stream, which is then closed'() {
    const old = Object.assign(new Stream(), { close: () => (old.isClosed = true) });
    const result = pipeline(old, text);
    old.emit('data', 'a');
    old.emit('end');
    assert.deepEqual([await result, old.isClosed], ['a', true]);
  },

  async 'an old stream has finished when it ends and is not writable'() {
    const old = Object.assign(new Stream(), { readable: true, writable: true });
    const result = finished(old);
    old.writable = false;
    old.emit('end');
    old.emit('close');
    await result;
  },

  async 'a Duplex closes without the side that the app has turned off'() {
    const [unread, unwritten] = [new PassThrough(), new Duplex({ read: () => unwritten.push(null) })];
    unread.readable = unwritten.writable = false;
    await Promise.all([once(unread.end(), 'finish'), once(unwritten.resume(), 'end')]);
    assert.deepEqual([unread.destroyed, unwritten.destroyed], [true, true]);
  },

  async 'a stream finishes although it is destroyed after its final'() {
    const stream = new Writable({ final: (done) => setImmediate(() => (done(), stream.destroy())) });
    await once(stream.end(), 'close');
    assert(stream.writableFinished);
  },

  async 'the last function of compose has no place for a result'() {
    await assert.rejects(finished(compose(['a'], text)), { code: 'ERR_INVALID_RETURN_VALUE' });
  },

  async 'Duplex.from ends with the read of its last chunk'() {
    for (const body of [Promise.resolve('a'), { readable: new PassThrough().end('a') }]) {
      const stream = Duplex.from(body);
      await once(stream.once('readable', () => stream.read()), 'end');
    }
  },

  async 'a function may leave its loop over a stream that has got all input'() {
    async function* source() {
      yield 'a';
    }
    const first = await pipeline(source, new PassThrough({ objectMode: true }), async (input) => {
      for await (const chunk of input) return chunk;
    });
    assert.equal(first, 'a');
  },

  'a stream checks its sizes'() {
    assert.throws(() => new Readable({ highWaterMark: -1 }), { code: 'ERR_INVALID_ARG_VALUE' });
    assert.throws(() => new PassThrough().read(2 ** 31), { code: 'ERR_OUT_OF_RANGE' });
  },

  async 'a Transform flushes although _final is replaced after its constructor'() {
    const stream = new Transform({ flush: (done) => done(null, 'rest') });
    stream._final = (done) => done();
    assert.equal(await text(stream.end()), 'rest');
  },

  async 'map begins the next call when any call has ended'() {
    const third = Promise.withResolvers();
    const call = (n) => (n === 1 ? third.promise : (n === 3 && third.resolve(1), n));
    assert.deepEqual(await Readable.from([1, 2, 3]).map(call, { concurrency: 2 }).toArray(), [1, 2, 3]);
  },

  async 'take converts its count, and follows its signal'() {
    assert.deepEqual(await Readable.from([1, 2]).take('many').toArray(), []);
    await assert.rejects(Readable.from([1]).take(1, { signal: AbortSignal.abort() }).toArray(), { name: 'AbortError' });
  },

  async 'toWeb can make a stream of bytes'() {
    const reader = Readable.toWeb(new PassThrough().end('a'), { type: 'bytes' }).getReader({ mode: 'byob' });
    assert.deepEqual([...(await reader.read(new Uint8Array(4))).value], [97]);
    assert((await reader.read(new Uint8Array(4))).done);
  },

  'cp replaces a link, and not the file behind it'() {
    fs.writeFileSync(`${dir}/new`, 'new');
    fs.writeFileSync(`${dir}/kept`, 'kept');
    fs.utimesSync(`${dir}/new`, 1000, 1000);
    fs.symlinkSync('kept', `${dir}/link`);
    fs.cpSync(`${dir}/new`, `${dir}/link`, { preserveTimestamps: true, filter: () => true });
    assert.deepEqual([fs.readFileSync(`${dir}/kept`, 'utf8'), fs.lstatSync(`${dir}/link`).mtimeMs], ['kept', 1e6]);
  },

  'an absolute link keeps its target, also after a move'() {
    fs.mkdirSync(`${dir}/deep`);
    fs.writeFileSync(`${dir}/target`, 'a');
    fs.symlinkSync(`${dir}/target`, `${dir}/absolute`);
    fs.renameSync(`${dir}/absolute`, `${dir}/deep/moved`);
    assert.equal(fs.readlinkSync(`${dir}/deep/moved`), `${dir}/target`);
    assert.equal(fs.realpathSync(`${dir}/deep/moved`), fs.realpathSync(`${dir}/target`));
  },

  'names that are not UTF-8 never stand for the same file'() {
    const [one, other] = [0xfe, 0xff].map((byte) => Buffer.concat([Buffer.from(`${dir}/`), Buffer.of(byte)]));
    try {
      fs.writeFileSync(one, '');
    } catch (error) {
      assert.match(error.message, /lacks file names that aren't UTF-8/);
    }
    assert(!fs.existsSync(other));
  },

  async 'the streams of files use the option fs, and inherited options'() {
    const written = [];
    const write = (_fd, bytes, _offset, _length, _position, done) => (written.push(`${bytes.subarray(0, 1)}`), done(null, 1, bytes));
    const own = { open: (...args) => args.at(-1)(null, 99), close: (_fd, done) => done(), write };
    await finished(fs.createWriteStream(`${dir}/absent`, { __proto__: { fs: own } }).end('ab'));
    assert.deepEqual([written, fs.existsSync(`${dir}/absent`)], [['a', 'b'], false]);
  },

  async 'the stream of a file lets a subclass open the file, as graceful-fs does'() {
    class Redirected extends fs.ReadStream {
      open() {
        fs.open(`${this.path}.real`, this.flags, (error, fd) => (error ? this.emit('error', error) : this.emit('open', (this.fd = fd))));
      }
    }
    fs.writeFileSync(`${dir}/redirected.real`, 'a');
    assert.equal(await text(new Redirected(`${dir}/redirected`)), 'a');
    const [missing, errors] = [new Redirected(`${dir}/missing`), []];
    await new Promise((resolve) => missing.on('error', (error) => errors.push(error.path)).on('close', resolve));
    assert.deepEqual(errors, [`${dir}/missing.real`]);
  },

  async 'a loop notices that its file was closed before the end'() {
    fs.writeFileSync(`${dir}/closed`, 'a');
    const stream = fs.createReadStream(`${dir}/closed`);
    await assert.rejects(stream.forEach(() => stream.close()), { code: 'ERR_STREAM_PREMATURE_CLOSE' });
  },

  async 'a Dir refuses synchronous calls during others'() {
    const opened = fs.opendirSync(dir);
    const reading = opened.read();
    assert.throws(() => opened.closeSync(), { code: 'ERR_DIR_CONCURRENT_OPERATION' });
    await reading;
    opened.closeSync();
    assert.throws(() => fs.opendirSync(dir, { bufferSize: 0 }), { code: 'ERR_OUT_OF_RANGE' });
  },

  async 'a short chunk of a file keeps no large buffer'() {
    fs.writeFileSync(`${dir}/short`, 'a\nb');
    const [chunk] = await fs.createReadStream(`${dir}/short`, { highWaterMark: 1 << 20 }).toArray();
    assert(chunk.buffer.byteLength < 1 << 20);
    assert.deepEqual(await Array.fromAsync((await fs.promises.open(`${dir}/short`)).readLines()), ['a', 'b']);
  },

  async 'a write can be aborted after its call'() {
    const controller = new AbortController();
    const writing = fs.promises.writeFile(`${dir}/aborted`, 'a', { signal: controller.signal });
    controller.abort();
    await assert.rejects(writing, { name: 'AbortError' });
  },

  async 'a Dir closes, and copied Stats know their kind'() {
    const opened = fs.opendirSync(dir);
    await opened[Symbol.asyncDispose]();
    assert(opened instanceof fs.Dir);
    assert.throws(() => opened.readSync(), { code: 'ERR_DIR_CLOSED' });
    assert(Object.assign(Object.create(fs.Stats.prototype), fs.statSync(dir)).isDirectory());
    assert(!fs.fstatSync(1).isDirectory());
  },

  async 'watch follows the option ignore'() {
    const watcher = fs.watch(dir, { ignore: ['*.log', /tmp$/] });
    for (const name of ['a.log', 'a.tmp', 'alog']) fs.writeFileSync(`${dir}/${name}`, '');
    const [, name] = await once(watcher, 'change');
    watcher.close();
    assert.equal(name, 'alog');
  },

  async 'zlib has the options info and pledgedSrcSize, and what the package tar calls'() {
    const engine = new zlib.Gzip();
    const parts = [engine._processChunk(Buffer.from('a'), zlib.constants.Z_FINISH), Buffer.alloc(3)];
    const unpacked = zlib.gunzipSync(Buffer.concat(parts), { info: true });
    assert.deepEqual([`${unpacked.buffer}`, unpacked.engine.bytesWritten], ['a', parts[0].length]);
    const packer = zlib.createZstdCompress({ pledgedSrcSize: 3 });
    packer.write('ab', () => packer.end());
    await assert.rejects(text(packer), { code: 'ZSTD_error_srcSize_wrong' });
  },

  async 'old packages can extend the classes of zlib, but not replace its codes'() {
    function Packer() {
      zlib.Gzip.call(this, { level: 1 });
    }
    inherits(Packer, zlib.Gzip);
    assert.equal(await text(new Packer().end('a').pipe(zlib.createGunzip())), 'a');
    assert(!Reflect.set(zlib, 'codes', {}) && !Reflect.set(zlib.constants, 'Z_OK', 1));
  },

  'a path that is assigned later cannot add headers': () =>
    withServer(http.createServer((request, response) => response.end(request.url)), async (address) => {
      const request = http.request(address);
      request.path = '/later';
      try {
        assert.throws(() => (request.path = '/ HTTP/1.1\r\nEvil: yes'), { code: 'ERR_UNESCAPED_CHARACTERS' });
      } finally {
        request.end();
      }
      assert.equal(await text((await once(request, 'response'))[0]), '/later');
    }),

  'an agent keeps to maxTotalSockets': () =>
    withServer(http.createServer((_, response) => response.end()), async ({ port }) => {
      const agent = new http.Agent({ maxTotalSockets: 1 });
      const requests = ['127.0.0.1', 'localhost'].map((host) => http.get({ host, port, agent, family: 4 }, (response) => response.resume()));
      const { totalSocketCount } = agent;
      await Promise.all(requests.map((request) => once(request, 'response')));
      assert.equal(totalSocketCount, 1);
    }),

  'a request can do without default headers, and check its length': () =>
    withServer(http.createServer((request, response) => response.end(request.rawHeaders.join())), async (address) => {
      const request = http.request({ ...address, method: 'POST', setDefaultHeaders: false, headers: { host: 'a', 'content-length': 1 } });
      request.strictContentLength = true;
      request.write('a');
      try {
        assert.throws(() => request.write('b'), { code: 'ERR_HTTP_CONTENT_LENGTH_MISMATCH' });
      } finally {
        request.end();
      }
      assert.equal(await text((await once(request, 'response'))[0]), 'host,a,content-length,1');
    }),

  'an upgraded socket leaves its agent': () =>
    withServer(http.createServer().on('upgrade', (_, socket) => socket.end('HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: a\r\n\r\n')), async (address) => {
      const agent = new http.Agent({ maxSockets: 1 });
      const [, socket] = await once(http.get({ ...address, agent, headers: { connection: 'upgrade', upgrade: 'a' } }), 'upgrade');
      const held = Object.keys(agent.sockets);
      socket.destroy();
      assert.deepEqual(held, []);
    }),

  'a server says whom it has dropped'() {
    const server = Object.assign(net.createServer(), { maxConnections: 0 });
    return withServer(server, async (address) => {
      net.connect(address).on('error', () => {});
      assert.equal((await once(server, 'drop'))[0].remoteAddress, '127.0.0.1');
    });
  },
};

// A check that waits forever lets the process end, and is then the last one.
let current;
process.on('exit', () => console.log(current ?? 'done'));
process.on('uncaughtException', (error) => console.log(`${current}: ${error}`));

(async () => {
  for (const [name, check] of Object.entries(checks)) {
    current = name;
    await Promise.try(check).catch((error) => console.log(`${name}: ${error}`));
  }
  current = undefined;
  fs.rmSync(dir, { recursive: true });
})();
