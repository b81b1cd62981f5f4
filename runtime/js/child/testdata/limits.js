// What differs from Node.js. The process has 128 MiB.

const assert = require('node:assert');
const cp = require('node:child_process');
const { once } = require('node:events');
const { Worker } = require('node:worker_threads');
const { calling, next, run } = require('./cases');

const spawn = (f, ...args) => cp.spawn('node', calling(f, ...args), { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
const end = (child) => child.kill() && once(child, 'exit');
const same = assert.deepStrictEqual;

run({
  async 'all descendants count towards the number of children'() {
    const outer = spawn(() => {
      const start = () => require('child_process').spawn('node', ['-e', 'setInterval(() => {}, 1e6)'], { stdio: 'ignore' });
      process.send(Array.from({ length: 15 }, start).every((child) => child.pid));
    });
    same(await next(outer), true);
    assert.match((await next(cp.fork('echo.js'), 'error')).message, /EAGAIN: the process has 16 children and workers/);
    assert.throws(() => new Worker('./echo.js'), { code: 'ERR_WORKER_INIT_FAILED', message: /16 children/ });
    await end(outer);
    same(cp.spawnSync('node', ['-e', '']).status, 0);
  },

  async 'all share the memory'() {
    const take = (size) => {
      try {
        globalThis.kept = new ArrayBuffer(size << 20);
      } catch {}
      process.on('message', () => {}).send('kept' in globalThis);
    };
    const first = spawn(take, 70);
    same(await next(first), true);
    const second = spawn(take, 70);
    same(await next(second), false);
    assert.throws(() => new ArrayBuffer(70 << 20), /out of memory/);
    await Promise.all([end(first), end(second)]);
    const third = spawn(take, 70);
    same(await next(third), true);
    await end(third);
  },

  async 'unread messages have a limit'() {
    const worker = new Worker('for (;;);', { eval: true });
    const message = new ArrayBuffer(8 << 20);
    assert.throws(() => {
      for (;;) worker.postMessage(message);
    }, /that nobody has read need more than 128 MiB/);
    await worker.terminate();
    same(cp.spawnSync('node', ['-e', ''], { input: new Uint8Array(message) }).status, 0);
  },

  async 'the variables of a child have a limit'() {
    assert.throws(() => cp.spawn('node', ['-e', ''], { env: { LARGE: 'x'.repeat(1 << 20) } }), { code: 'E2BIG' });
  },

  async 'a child gets no pipe that its parent has closed'() {
    const first = cp.spawn('node', ['-e', '']);
    const stale = { _handle: first.stdout._handle };
    await once(first, 'close');
    assert.throws(() => cp.spawn('node', ['-e', ''], { stdio: [stale] }), /can't have \d+ as its stream 0/);
  },

  async 'connections to children have a limit'() {
    const server = spawn(() => {
      const greet = (socket) => socket.on('error', () => {}).write('!'); // the client may have left
      require('net').createServer(greet).listen(4000, () => process.send(0));
    });
    await next(server);
    const all = [];
    const connect = () => {
      const count = all.push(require('node:net').connect(4000));
      // On a busy machine, the server falls behind. Waiting for it keeps its backlog below 511.
      return once(all.at(-1), count % 256 ? 'connect' : 'data');
    };
    await assert.rejects(async () => {
      while (all.length < 5000) await connect();
    }, /4096 pipes and connections/);
    assert.match(cp.spawnSync('node', ['-e', '']).error.message, /EMFILE/);
    for (const socket of all) socket.destroy();
    await end(server);
  },

  async 'the script of the package open finds no browser'() {
    require('node:fs').writeFileSync('/tmp/xdg-open', '');
    same(await once(cp.spawn('/tmp/xdg-open', ['http://localhost'], { stdio: 'ignore', detached: true }), 'exit'), [3, null]);
  },

  async 'nothing is shared, and no other program starts'() {
    const workerData = new Int32Array(new SharedArrayBuffer(4));
    assert.throws(() => new Worker('./echo.js', { workerData }), /wasmatrix lacks shared memory/);
    assert.throws(() => cp.spawn('node', ['echo.js'], { stdio: [0, 7, 7] }), { code: 'EBADF' });
    assert.throws(() => cp.spawn('node', ['echo.js'], { stdio: [0, new (require('node:stream').PassThrough)()] }), /stdio/);
    for (const user of [{ uid: 65534 }, { gid: 65534 }]) assert.throws(() => cp.fork('echo.js', user), { code: 'EPERM' });
    same(cp.spawnSync('node', ['-e', ''], { uid: process.getuid(), gid: process.getgid() }).status, 0);
    for (const line of ['node -v | cat', 'node $A', 'node -v; ls', 'node -v\nls', 'node "`ls`"', 'nodemon a.js'])
      assert.throws(() => cp.execSync(line), { code: 'ENOENT', path: '/bin/sh' });
    assert.throws(() => cp.execSync('node --watch echo.js', { stdio: 'pipe' }), { status: 9, message: /lacks --watch/ });
  },
});
