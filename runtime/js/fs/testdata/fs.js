import fs from 'node:fs';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

test('descriptors have positions and rights', async () => {
  const file = await fs.promises.open('/tmp/a', 'w+');
  await file.write('abc');
  await file.write('X', 1);
  await file.writeFile(['d', Buffer.from('e')]);
  await file.close();
  fs.appendFileSync(new URL('file:///tmp/a'), 'f');
  fs.copyFileSync('/tmp/a', 'tmp/../tmp/a');
  assert.equal(fs.readFileSync('/tmp/a', 'utf8'), 'aXcdef');
  assert.throws(() => fs.writeSync(fs.openSync('/tmp/a'), 'x'), /EBADF/);
  await assert.rejects(file.stat(), /EBADF/);
});

test('directories are made, listed, copied and removed', () => {
  assert.equal(fs.mkdirSync('/tmp/a/b', { recursive: true }), '/tmp/a');
  fs.writeFileSync('/tmp/a/b/ü', '');
  fs.symlinkSync('/tmp/a/b', '/tmp/link');
  fs.cpSync('/tmp/a', '/tmp/c', { recursive: true });
  assert.equal(fs.realpathSync('/tmp/link/ü'), '/tmp/a/b/ü');
  fs.rmSync('/tmp/link', { recursive: true });
  assert.deepEqual(fs.readdirSync('/tmp', { recursive: true }), ['a', 'c', 'a/b', 'a/b/ü', 'c/b', 'c/b/ü']);
});

test('in a bundle, .. follows a link, and leaves a directory of code that has no files', () => {
  fs.mkdirSync('/tmp/a/b', { recursive: true });
  fs.symlinkSync('a/b', '/tmp/link');
  fs.writeFileSync('/tmp/link/../file', 'inner');
  assert.equal(fs.readFileSync('/src/../tmp/a/file', 'utf8'), 'inner');
});

test('errors of files are those of Node.js', () => {
  const { message, errno, path } = assert.throws(() => fs.readFileSync('none'));
  assert.deepEqual([message, errno, path], ["ENOENT: no such file or directory, open 'none'", -2, 'none']);
  assert.throws(() => fs.readFileSync('/tmp'), /EISDIR/);
  assert.throws(() => fs.rmSync('', { recursive: true }), /ENOENT/);
  assert.throws(() => fs.writeFileSync('/tmp/large', Buffer.alloc(5 << 20)), /ENOSPC.*--scratch/);
  assert.throws(() => fs.watch('/tmp'), /lacks watch/);
});

test('a stream has closed its file when it finishes', async () => {
  const out = fs.createWriteStream('/tmp/a').on('finish', () => (out.atFinish = out.fd));
  await pipeline(['one\r', '\nü'.repeat(30_000)], out);
  assert.equal(out.atFinish, null);
  assert.equal(await text(fs.createReadStream('/tmp/a', { start: 1, end: 2 })), 'ne');
  assert.equal((await Array.fromAsync(createInterface({ input: fs.createReadStream('/tmp/a') }))).join(''), `one${'ü'.repeat(30_000)}`);
});

test('a missing file of a package gets advice', () =>
  assert.throws(() => fs.readFileSync('/node_modules/@a/b/c'), /add "node_modules\/@a\/b:.* to the setting files/));
