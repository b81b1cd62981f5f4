// A child gets files and pipes as its streams. Its parent closes its own descriptors at some moment.

const cp = require('node:child_process');
const fs = require('node:fs');
const { Readable } = require('node:stream');
const { pipeline } = require('node:stream/promises');
const { digest, drawPause, event, forEachSeed, pause } = require('./draw');

function draw(pick) {
  const sync = pick(false, false, false, true);
  const files = ['fd', 'append', 'handle', 'stream'];
  return {
    sync,
    input: pick('ignore', 'pipe', 'fd', 'stream', ...(sync ? [] : ['child'])),
    output: pick('pipe', ...files, ...(sync ? [] : ['child', 'child'])),
    errors: pick('ignore', 'pipe', 'same'),
    closes: pick('start', 'spawn', 'exit', 'close'),
    late: drawPause(pick),
    lines: pick(0, 3, 400),
    size: pick(1, 10, 1000),
    reads: pick('stream', 'iterator', 'file', 'descriptor'),
    writes: pick('log', 'write', 'pipe', 'pipeline', 'end'),
    nested: pick(false, false, true),
    code: pick(0, 0, 7),
  };
}

const textOf = ({ lines, size }) => Array.from({ length: lines }, (_, n) => `${n}`.padEnd(size, 'ä'));

async function child(plan) {
  if (plan.nested) {
    const args = [__filename, JSON.stringify({ ...plan, nested: false })];
    [process.exitCode] = await event(cp.spawn(process.execPath, args, { stdio: 'inherit' }), 'exit');
    return;
  }
  const chunks = [];
  // In Node.js, a synchronous read of a pipe may fail with EAGAIN.
  const isFile = plan.input !== 'pipe' && plan.input !== 'child';
  if (plan.reads === 'file' && isFile) chunks.push(fs.readFileSync(0));
  else if (plan.reads === 'descriptor' && isFile) chunks.push(...(await fs.createReadStream('', { fd: 0 }).toArray()));
  else if (plan.reads === 'iterator') for await (const chunk of process.stdin) chunks.push(chunk);
  else await event(process.stdin.on('data', (chunk) => chunks.push(chunk)), 'end');
  await new Promise((resolve) => process.stderr.write(`has read ${digest(Buffer.concat(chunks))}`, resolve));
  const lines = textOf(plan);
  if (plan.writes === 'pipe') Readable.from(lines).pipe(process.stdout);
  else if (plan.writes === 'pipeline') await pipeline(Readable.from(lines), process.stdout, { end: false }).then(() => console.log());
  else if (plan.writes === 'end') process.stdout.end(lines.join());
  else for (const line of lines) plan.writes === 'log' ? console.log(line) : process.stdout.write(line);
  process.exitCode = plan.code;
}

/** Returns an entry for stdio, and a function that closes it. A file's position is behind its first bytes. */
async function open(kind, path, writes) {
  if (kind === 'ignore' || kind === 'pipe') return [kind, () => {}];
  if (kind === 'child') {
    const code = writes
      ? `process.stdin.pipe(fs.createWriteStream(process.argv[1]))`
      : `process.stdin.once('data', () => fs.createReadStream(process.argv[1]).pipe(process.stdout))`;
    const other = cp.spawn(process.execPath, ['-e', `const fs = require('fs'); ${code}`, path]);
    const [stream, closed] = [writes ? other.stdin : other.stdout, event(other, 'close')];
    return [stream, () => stream.destroy(), closed, () => writes || other.stdin.end('go')];
  }
  const flags = writes ? (kind === 'append' ? 'a' : 'w') : 'r';
  const handle = kind === 'handle' && (await fs.promises.open(path, flags));
  const fd = handle ? handle.fd : fs.openSync(path, flags);
  if (writes) fs.writeSync(fd, 'head');
  else fs.readSync(fd, Buffer.alloc(2));
  if (handle) return [handle, () => handle.close()];
  if (kind !== 'stream') return [fd, () => fs.closeSync(fd)];
  const stream = (writes ? fs.createWriteStream : fs.createReadStream)('', { fd });
  return [stream, () => event(stream, 'close', stream.close())];
}

async function run(plan, dir) {
  const given = textOf(plan).join();
  fs.writeFileSync(`${dir}/in`, given);
  fs.writeFileSync(`${dir}/out`, 'old');
  const opened = [await open(plan.input, `${dir}/in`, false), await open(plan.output, `${dir}/out`, true)];
  const stdio = [opened[0][0], opened[1][0], plan.errors === 'same' ? opened[1][0] : plan.errors];
  const [args, results] = [[__filename, JSON.stringify(plan)], []];
  const close = () => {
    // The parent's position has moved with the child's.
    if (typeof stdio[1] === 'number' && (plan.sync || /exit|close/.test(plan.closes))) fs.writeSync(stdio[1], 'tail');
    return Promise.all(opened.map(([, closeOne]) => closeOne()));
  };
  if (plan.sync) {
    const { status, stdout, stderr } = cp.spawnSync(process.execPath, args, { stdio, input: plan.input === 'pipe' ? given : undefined });
    results.push(status, stdout && digest(stdout), stderr?.toString());
    await close();
  } else {
    const started = cp.spawn(process.execPath, args, { stdio });
    const events = Object.fromEntries(['spawn', 'exit', 'close'].map((name) => [name, event(started, name)]));
    const closed = plan.closes === 'start' ? close() : events[plan.closes].then(close);
    const outputs = [started.stdout, started.stderr].map(async (from) => from && digest(Buffer.concat(await from.toArray())));
    await pause(plan.late);
    started.stdin?.end(given);
    // At the exit of a child, Node.js discards the output that another child has not read yet, unless that is closed.
    if (plan.input === 'child') stdio[0].destroy();
    opened[0][3]?.();
    results.push(await events.exit, await events.close, await Promise.all(outputs));
    await closed;
  }
  return [results, await Promise.all(opened.map((one) => one[2])), digest(fs.readFileSync(`${dir}/out`))];
}

if (process.argv[2]) child(JSON.parse(process.argv[2]));
else forEachSeed(draw, run);
