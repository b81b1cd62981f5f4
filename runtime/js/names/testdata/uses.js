// Prints what the further exports of a process do. Node.js 20 and 22 print uses.txt.

const [buffer, crypto, os, url] = [require('node:buffer'), require('node:crypto'), require('node:os'), require('node:url')];
const [hooks, util, { win32 }] = [require('node:perf_hooks'), require('node:util'), require('node:path')];

const show = (...values) => console.log(JSON.stringify(values));
function outcome(f) {
  try {
    return f();
  } catch (error) {
    return error.code;
  }
}

process.chdir('/');
for (const path of ['', '.', 'a/b.c/', '..\\..\\a', '/', '\\a//b', '///a', 'C:', 'c:a.b', 'C:\\', 'C:/a/../../.b', '//s/t', '\\\\s\\t\\u\\..\\v']) {
  show(path, ...['isAbsolute', 'normalize', 'dirname', 'basename', 'extname', 'parse'].map((name) => win32[name](path)));
  show(win32.join(path, '/x'), win32.resolve('c:/w', path), win32.format(win32.parse(path)), win32.relative('C:/A/z', win32.resolve('c:/a', path)));
}
show(win32.normalize('a/../C:/b'), win32.toNamespacedPath('c:/a'), win32.toNamespacedPath('//s/t/u'), win32 === require('node:path/win32'));

for (const curve of ['prime256v1', 'secp384r1', 'secp521r1']) {
  const [fixed, fresh] = [crypto.createECDH(curve), crypto.createECDH(curve)];
  show(outcome(() => fixed.getPublicKey()), ...['00', 'ff'.repeat(66)].map((key) => outcome(() => fixed.setPrivateKey(key, 'hex'))));
  fixed.setPrivateKey('000102', 'hex');
  const short = fixed.getPublicKey('base64', 'compressed');
  show(short, fixed.getPrivateKey('hex'), fixed.computeSecret(short, 'base64', 'base64'), outcome(() => fixed.computeSecret('wrong')));
  show(fixed.computeSecret(fresh.generateKeys(null, 'hybrid')).equals(fresh.computeSecret(crypto.ECDH.convertKey(short, curve, 'base64'))));
}

const options = { port: { type: 'string', short: 'p', default: '1' }, verbose: { type: 'boolean', short: 'v', multiple: true } };
for (const line of ['-vvp80', '-vp 80 --no-verbose', '--port= -- -v', '--port -v', '--verbose=1', '--other a', '-p']) {
  for (const strict of [true, false]) {
    show(outcome(() => util.parseArgs({ args: line.split(' '), options, strict, allowNegative: true, tokens: strict })));
  }
}
show(util.parseEnv('# X=1\nA=1 # one\r\nexport B="a#\\nb"\nC=\'x\nY=2\'\nD=\nE=a=b\n'));
show(util.getSystemErrorName(-2), util.isPrimitive(null), util.isObject([]), util === require('node:sys'));
show(os.constants.errno.EEXIST, require('node:constants').SIGKILL, require('node:fs').constants.S_IRWXU, crypto.constants.SSL_OP_NO_TLSv1);
show(new buffer.SlowBuffer(2).length, typeof buffer.SlowBuffer.prototype);
show(...['ascii', 'latin1', 'utf16le'].map((to) => buffer.transcode(Buffer.from('aé€'), 'utf8', to).toString('hex')));
show(url.domainToUnicode('xn--bcher-kva.example'), url.resolveObject('http://a/b/c', '../d').href);
show(require('node:querystring').unescapeBuffer('a+%ff%z', true), require('node:module').isBuiltin('worker_threads'));

const before = process.cpuUsage();
while (process.cpuUsage(before).user < 1000);
show(process.resourceUsage().userCPUTime > before.user, require('node:v8').getHeapStatistics().used_heap_size > 0);

const histogram = hooks.createHistogram();
for (const value of [2, 4, 4, 4, 5, 5, 7, 9n]) histogram.record(value);
show(...['count', 'min', 'max', 'mean', 'stddev'].map((name) => histogram[name]), histogram.percentile(50), histogram.percentile(99));

async function useStreams() {
  const { Readable, Stream } = require('node:stream');
  const numbers = () => Readable.from([1, 2, 3]);
  for (const name of ['find', 'some', 'every']) show(await numbers()[name](async (n) => n > 1), await numbers()[name]((n) => n > 0));
  show(await numbers().reduce((a, b) => a + b), await numbers().reduce((a, b) => a + b, ''));
  const [old, disposed] = [new Stream(), numbers()];
  const wrapped = new Readable({ objectMode: true }).wrap(old);
  old.emit('data', 'old');
  old.emit('end');
  await disposed[Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose')]();
  show(await wrapped.toArray(), disposed.errored.name);
  show((await new WeakRef({ kept: true })).deref());
  await composeStreams();
  await refuseUpload();
}

async function composeStreams() {
  const { compose, Duplex, PassThrough, Readable, promises } = require('node:stream');
  async function* double(source) {
    for await (const chunk of source) yield `${chunk}`.repeat(chunk === 'bad' ? -1 : 2);
  }
  const joined = (stream) => stream.toArray().then((chunks) => chunks.join(''), (error) => error.name);
  show(await joined(compose(new PassThrough(), double).end('a')), await joined(compose(Readable.from(['bad']), double)));
  show((await joined(Readable.from(Array(100).fill('a')).compose(double))).length, await joined(Duplex.from(Promise.resolve('b'))));
  await promises.pipeline(['c'], compose(double, async (source) => show(await joined(Readable.from(source)))));
  let release;
  const meet = (n, { signal }) => (n === 1 ? new Promise((resolve) => (release = resolve)) : (release(signal.aborted), n));
  show(await joined(Readable.from([1, 2, 3]).map(meet, { concurrency: '2.5' })));
  show(await joined(Readable.from([1]).filter(Boolean, { signal: AbortSignal.abort() })));
}

// A failed pipeline closed the connection, so the client got no answer.
async function refuseUpload() {
  const [http, { pipeline, Writable }] = [require('node:http'), require('node:stream')];
  const server = http.createServer((request, response) => {
    const full = new Writable({ write: (_chunk, _encoding, done) => done(new Error('full')) });
    pipeline(request, full, () => response.writeHead(413).end());
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const upload = http.request({ host: '127.0.0.1', port: server.address().port, method: 'POST' });
  show((await new Promise((resolve) => upload.on('response', resolve).on('error', resolve).write('a'))).statusCode);
  upload.destroy();
  server.close().closeAllConnections();
}

const { boolean } = util.inspect.styles;
util.inspect.styles.boolean = 'red';
show(boolean, util.inspect([true, 1], { colors: true }), util.inspect.colors.cyan);

const { statfsSync } = require('node:fs');
show(statfsSync('/tmp').bavail > 0, typeof statfsSync('/', { bigint: true }).blocks, ...['', '/none'].map((path) => outcome(() => statfsSync(path))));

const overStream = new (require('node:tls').TLSSocket)(new (require('node:stream').PassThrough)());
show(typeof overStream._handle._parentWrap.constructor);
overStream.destroy();

const mime = new util.MIMEType('Text/HTML; Charset="utf-8"; a=1; a=2');
mime.subtype = 'Plain';
mime.params.set('name', 'a "b"');
show(mime, mime.essence, [...mime.params], mime.params.get('none') === null, outcome(() => new util.MIMEType('text')));

new hooks.PerformanceObserver((list, observer) => {
  show(list.getEntries().map((entry) => entry.name));
  observer.disconnect();
  const delay = hooks.monitorEventLoopDelay({ resolution: 1 });
  show(delay.enable(), delay.enable()); // it must not keep the process alive
  const poll = () => (delay.count > 0 ? useStreams() : setTimeout(poll, 1));
  poll();
}).observe({ entryTypes: ['measure', 'dns'] });
performance.mark('start');
performance.measure('work', 'start');
