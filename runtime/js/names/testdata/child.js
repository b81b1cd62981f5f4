// Node.js passes these checks, too.

const assert = require('node:assert');
const child = require('node:child_process');
const { once } = require('node:events');
const { promisify } = require('node:util');

const tool = 'no-such-tool';
const missing = { code: 'ENOENT', errno: -2, path: tool, spawnargs: ['-v'] };

async function check() {
  assert.throws(() => child.execFileSync(tool, ['-v']), { ...missing, status: null, syscall: `spawnSync ${tool}` });
  assert.throws(() => child.execSync(`${tool} --password=secret`, { stdio: 'ignore' }));
  assert.equal(child.spawnSync(tool, { encoding: 'utf8' }).error.code, 'ENOENT');
  await assert.rejects(promisify(child.execFile)(tool, ['-v']), { ...missing, cmd: `${tool} -v`, stdout: '' });
  await assert.rejects(promisify(child.exec)(`${tool} -v`), { cmd: `${tool} -v`, stdout: '' });
  child.execFile(tool); // without a callback, nobody learns of the error

  const started = child.spawn(tool, ['-v']);
  const closed = new Promise((resolve) => started.on('close', resolve));
  const ended = once(started.stdout.resume(), 'end');
  await assert.rejects(once(started, 'spawn'), { ...missing, message: `spawn ${tool} ENOENT` });
  assert.deepEqual([await closed, await ended, started.pid], [-2, [], undefined]);
  console.log('done');
}

check();
