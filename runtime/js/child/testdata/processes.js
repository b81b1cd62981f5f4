const assert = require('node:assert');
const cp = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const { promisify } = require('node:util');
const { calling, next, run, text } = require('./cases');

const spawn = (f, options, ...args) => cp.spawn(process.execPath, calling(f, ...args), options);
const withChannel = { stdio: ['inherit', 'inherit', 'inherit', 'ipc'] };
const same = assert.deepStrictEqual;

run({
  async 'fork gives arguments, variables and a directory'() {
    const options = { cwd: __dirname, env: { A: 1, B: undefined }, execArgv: ['--no-warnings', '-r', './preload.js'] };
    const child = cp.fork('describe', ['a', '-b'], options);
    const events = [];
    for (const name of ['spawn', 'message', 'disconnect', 'exit', 'close']) child.on(name, () => events.push(name));
    const [got, closed] = await Promise.all([next(child), once(child, 'close')]);
    const [argv, { execArgv }] = [[`${__dirname}/describe`, 'a', '-b'], options];
    same(got, { argv, execArgv, env: { A: '1' }, pid: child.pid, ppid: process.pid, cwd: __dirname, main: true, loaded: true });
    same([closed, events.slice(0, 2), events.length, child.connected, child.stdout], [[0, null], ['spawn', 'message'], 5, false, null]);
  },

  async 'messages keep their order, also large ones'() {
    const child = cp.fork(`${__dirname}/echo.js`);
    const sent = [{ date: new Date(0), gone: undefined }, 'ä'.repeat(300_000), null, ...Array(200).keys()];
    const got = [];
    const all = new Promise((resolve) => child.on('message', (message) => got.push(message) === sent.length && resolve()));
    await Promise.all([all, ...sent.map((message) => promisify(child.send).call(child, message))]);
    same(got, JSON.parse(JSON.stringify(sent)));
    child.disconnect();
    same(await once(child, 'exit'), [0, null]);
    await assert.rejects(promisify(child.send).call(child, 1), { code: 'ERR_IPC_CHANNEL_CLOSED' });
  },

  async 'advanced messages keep their types'() {
    const child = cp.fork(`${__dirname}/echo.js`, { serialization: 'advanced' });
    const sent = { bytes: Buffer.from('abc').subarray(1), map: new Map([[1n, [new Date(5)]]]) };
    child.send(sent);
    same(await next(child), sent);
    child.kill();
    same(await once(child, 'exit'), [null, 'SIGTERM']);
  },

  async 'streams carry more than their buffers'() {
    const child = spawn(() => {
      process.stdin.on('end', () => console.error('ended')).pipe(process.stdout);
      process.exitCode = 3;
    });
    const sent = 'aä€'.repeat(200_000);
    child.stdin.end(sent);
    const [out, ...rest] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
    same([out === sent, ...rest], [true, 'ended\n', [3, null]]);
  },

  async 'a child writes to the pipe that it inherits'() {
    const outer = (args) => require('child_process').spawn('node', args, { stdio: 'inherit' }).on('exit', (code) => console.log(code));
    const child = spawn(outer, {}, calling(() => process.stdout.write(require('fs').readFileSync(0, 'utf8'))));
    child.stdin.end('inner ');
    same(await text(child.stdout), 'inner 0\n');
  },

  async 'a child ends its output before it exits'() {
    const child = spawn(() => process.stdin.resume() && process.stdout.end('all'));
    same(await text(child.stdout), 'all');
    child.stdin.end();
  },

  async 'a child uses a file only as its parent has opened it'() {
    const path = `/tmp/streams-${process.pid}`;
    fs.writeFileSync(path, 'kept');
    const stdio = [fs.openSync(path, 'a'), fs.openSync(path, 'r'), 'pipe'];
    const misuse = () => {
      for (const [fd, use] of [require('fs').readSync, require('fs').writeSync].entries()) {
        try {
          use(fd, Buffer.alloc(4));
        } catch ({ code }) {
          console.error(code);
        }
      }
    };
    same(await text(spawn(misuse, { stdio }).stderr), 'EBADF\nEBADF\n');
    same(fs.readFileSync(path, 'utf8'), 'kept');
    fs.rmSync(path);
  },

  async 'the global MessageChannel has the ports of Node.js'() {
    const child = spawn(() => {
      const { port1, port2 } = new MessageChannel();
      port1.on('message', console.log).on('message', console.log);
      port2.postMessage('once');
      port2.close();
    });
    same(await text(child.stdout), 'once\n');
  },

  async 'a signal ends a loop, unless the child listens'() {
    const spinning = spawn(() => process.send(0, () => { for (;;); }), withChannel);
    const listening = spawn(() => process.on('SIGTERM', (name) => process.send(name)).on('message', () => {}).send(0), withChannel);
    await Promise.all([next(spinning), next(listening)]);
    process.kill(spinning.pid, 'SIGINT');
    same(await once(spinning, 'exit'), [null, 'SIGINT']);
    assert.throws(() => process.kill(spinning.pid, 0), { code: 'ESRCH' });
    same([listening.kill(), await next(listening), listening.kill('SIGKILL')], [true, 'SIGTERM', true]);
    same([await once(listening, 'exit'), listening.kill()], [[null, 'SIGKILL'], false]);
  },

  async 'a child signals its parent'() {
    const child = spawn(() => process.on('message', () => {}).kill(process.ppid, 'SIGUSR2'), withChannel);
    same(await next(process, 'SIGUSR2'), 'SIGUSR2');
    child.disconnect();
  },

  async 'execFile and exec collect the output'() {
    const [execFile, exec] = [cp.execFile, cp.exec].map(promisify);
    same(await exec(`node -p "process.argv[1] + 1" 'a b'`), { stdout: 'a b1\n', stderr: '' });
    await assert.rejects(execFile('node', ['-e', 'throw new Error("lost")']), { code: 1, killed: false, stderr: /Error: lost/ });
    await assert.rejects(execFile('node', ['none.js']), { code: 1, message: /Cannot find module/ });
    await assert.rejects(execFile('node', ['-e', 'for (;;);'], { timeout: 1 }), { code: null, killed: true, signal: 'SIGTERM' });
    await assert.rejects(execFile('node', ['-p', '12345'], { maxBuffer: 3 }), { code: /MAXBUFFER/, stdout: '123' });
    await assert.rejects(execFile('node', ['-e', 'for (;;);'], { signal: AbortSignal.abort() }), { name: 'AbortError' });
    await assert.rejects(execFile('node', ['-v'], { cwd: '/none' }), { code: 'ENOENT' });
  },

  async 'the synchronous forms wait'() {
    const input = 'x'.repeat(600_000);
    const copied = cp.spawnSync('node', calling(() => process.stdin.pipe(process.stderr)), { input, encoding: 'utf8' });
    same([copied.status, copied.stdout, copied.stderr === input], [0, '', true]);
    same(cp.execSync('node -v').toString(), `${process.version}\n`);
    assert.throws(() => cp.execFileSync('node', ['-e', 'process.exit(4)']), { status: 4, message: /^Command failed/ });
    const late = cp.spawnSync('node', ['-e', 'for (;;);'], { timeout: 1 });
    same([late.error.code, late.status, late.signal], ['ETIMEDOUT', null, 'SIGTERM']);
  },

  async 'all see the same files'() {
    const dir = fs.mkdtempSync('/tmp/children-');
    const append = (file) => {
      for (let n = 0; n < 200; n++) require('fs').appendFileSync(file, 'ab');
    };
    const closed = [1, 2, 3].map(() => once(spawn(append, withChannel, `${dir}/log`), 'close'));
    append(`${dir}/log`);
    await Promise.all(closed);
    same(fs.readFileSync(`${dir}/log`, 'utf8'), 'ab'.repeat(800));
    fs.rmSync(dir, { recursive: true });
  },

  async 'a parent reaches the server of its child'() {
    const serve = () => {
      const server = require('http').createServer((q, r) => q.pipe(r.setHeader('a', q.url)));
      server.listen(0, '127.0.0.1', () => process.send(server.address().port));
    };
    const child = spawn(serve, withChannel);
    const port = await next(child);
    const response = await fetch(`http://127.0.0.1:${port}/path`, { method: 'POST', body: 'ä' });
    same([response.headers.get('a'), await response.text()], ['/path', 'ä']);
    same((await next(require('net').createServer().listen(port, '127.0.0.1'), 'error')).code, 'EADDRINUSE');
    child.kill();
  },
});
