const assert = require('node:assert');
const { once } = require('node:events');
const threads = require('node:worker_threads');
const { calling, next, run, text } = require('./cases');

const { Worker, isMainThread, parentPort, workerData, threadId } = threads;
const start = (f, options) => new Worker(`const threads = require('worker_threads'); ${calling(f)[1]}`, { eval: true, ...options });
const echo = () => threads.parentPort.on('message', (message) => threads.parentPort.postMessage(message));
const same = assert.deepStrictEqual;

const cases = {
  async 'a worker runs a file with its data'() {
    threads.setEnvironmentData('key', [1]);
    const worker = new Worker(__filename, { workerData: new Set([1]), argv: [7], env: { A: 'b' } });
    const [events, id] = [[], worker.threadId];
    for (const name of ['online', 'message', 'exit']) worker.on(name, (value) => events.push([name, value]));
    await once(worker, 'exit');
    same(events, [['online', undefined], ['message', [new Set([1]), id, [1], ['7'], 'b', process.pid]], ['exit', 0]]);
    same(await worker.terminate(), undefined);
  },

  async 'messages are clones'() {
    const worker = start(echo);
    const bytes = new Uint8Array([1, 2, 3, 4]);
    const sent = {
      values: [undefined, null, -0, Number.NaN, 1n << 70n, '\ud800', ['same', 0], Object(1), /a/gi, new Date(3)],
      sparse: Object.assign([], { 2: 1, extra: true }),
      views: [bytes.subarray(1), new DataView(bytes.buffer, 2), new Float64Array([0.5])],
      map: new Map([[[1], new Set([[2]])]]),
      ...JSON.parse('{"__proto__": 1}'),
    };
    sent.self = sent;
    worker.postMessage(sent);
    const got = await next(worker);
    same(got, sent);
    assert(got.self === got && got.views[0].buffer === got.views[1].buffer);
    worker.postMessage([new RangeError('a', { cause: 1 }), bytes], [bytes.buffer]);
    const [error, moved] = await next(worker);
    same([error instanceof RangeError, error.message, error.cause, bytes.length, moved.length], [true, 'a', 1, 0, 4]);
    assert.throws(() => worker.postMessage(() => {}), { name: 'DataCloneError' });
    same(await worker.terminate(), 1);
  },

  async 'an error reaches the parent after the messages'() {
    const worker = start(() => {
      threads.parentPort.postMessage(1);
      throw Object.assign(new TypeError('lost'), { code: 'E_OWN' });
    });
    const events = [];
    worker.on('message', (n) => events.push(n)).on('error', (e) => events.push(e instanceof TypeError, e.message, e.code));
    same([await new Promise((resolve) => worker.on('exit', resolve)), events.sort()], [1, [1, 'E_OWN', 'lost', true]]);
    same((await next(new Worker('./none.js'), 'error')).code, 'MODULE_NOT_FOUND');
    assert.throws(() => new Worker('none.js'), { code: 'ERR_WORKER_PATH' });
  },

  async 'exit ends only the worker, and terminate ends a loop'() {
    same(await next(start(() => process.exit(5)), 'exit'), 5);
    const worker = start(() => {
      threads.parentPort.postMessage('spins');
      for (;;);
    });
    same([await next(worker), await worker.terminate()], ['spins', 1]);
  },

  async 'a port connects two workers'() {
    const { port1, port2 } = new MessageChannel();
    port1.postMessage(20);
    const doubler = start(() => threads.workerData.on('message', (n) => threads.workerData.postMessage(2 * n)), {
      workerData: port2,
      transferList: [port2],
    });
    const asker = start(() =>
      threads.parentPort.once('message', (port) => port.once('message', (n) => threads.parentPort.postMessage(n + 2, port.close()))),
    );
    asker.postMessage(port1, [port1]);
    same(await Promise.all([next(asker), next(asker, 'exit'), next(doubler, 'exit')]), [42, 0, 0]);
  },

  async 'a worker drops messages before its first listener, and keeps those between two'() {
    const { port1, port2 } = new MessageChannel();
    const greet = () => {
      threads.parentPort.postMessage('ready');
      setTimeout(() => threads.workerData.postMessage('has greeted'), 20);
      threads.parentPort.on('message', (n) => [n, n + 1].map((one) => threads.parentPort.postMessage(one)));
    };
    const worker = start(greet, { workerData: port2, transferList: [port2] });
    await next(port1);
    worker.postMessage(1);
    const first = await next(worker);
    await new Promise(setImmediate);
    same([first, await next(worker), await worker.terminate()], [1, 2, 1]);
  },

  async 'a message can be taken at once'() {
    const worker = start(() => {
      let got;
      while (!got) got = threads.receiveMessageOnPort(threads.parentPort);
      threads.parentPort.postMessage(got);
    });
    worker.postMessage(1);
    same(await next(worker), { message: 1 });
  },

  async 'a worker has streams'() {
    const worker = start(() => process.stdin.on('data', (data) => console.log(`got ${data}`)), { stdin: true, stdout: true });
    worker.stdin.end('this');
    same(await text(worker.stdout), 'got this\n');
  },

  async 'a worker without a reference ends with the process'() {
    start(() => setInterval(() => {}, 1000)).unref();
  },
};

if (isMainThread) run(cases);
else parentPort.postMessage([workerData, threadId, threads.getEnvironmentData('key'), process.argv.slice(2), process.env.A, process.pid]);
