// It also passes in Node.js on Linux.

const { deepStrictEqual: same, rejects, throws } = require('node:assert');
const { once } = require('node:events');
const fs = require('node:fs');

async function main() {
  process.chdir(fs.mkdtempSync('/tmp/watch'));
  fs.mkdirSync('dir/deep', { recursive: true });
  fs.symlinkSync('dir', 'link');
  throws(() => fs.watch('none'), { code: 'ENOENT', syscall: 'watch' });

  const [seen, early] = [[], fs.openSync('dir/log', 'w')];
  const watcher = fs.watch('link', (kind, name) => (name === 'end' ? watcher.close() : seen.push(`${kind} ${name}`)));
  for (const name of ['dir/a', 'link/a', 'dir/deep/a', 'directly']) fs.writeFileSync(name, '1');
  fs.readFileSync('dir/log');
  fs.renameSync('dir/log', 'dir/old');
  fs.writeSync(early, '1');
  fs.unlinkSync('dir/a');
  for (const name of ['dir/end', 'dir/late']) fs.mkdirSync(name);
  same(seen, []);
  await once(watcher, 'close');
  same(seen, ['rename a', 'change a', 'rename log', 'rename old', 'change old', 'rename a']);

  const stop = new AbortController();
  const [changes, all] = [fs.promises.watch('dir/old', { signal: stop.signal }), fs.watch('dir', { recursive: true })];
  fs.writeFileSync('dir/deep/b', '');
  same(await once(all, 'change'), ['rename', 'deep/b']);
  all.close();
  const next = changes.next();
  fs.appendFileSync('dir/old', '2');
  same({ ...(await next).value }, { eventType: 'change', filename: 'old' });
  stop.abort();
  await rejects(changes.next(), { name: 'AbortError' });

  const poller = fs.watchFile('polled', { interval: 1 }, () => {});
  same((await once(poller, 'change'))[0].mtimeMs, 0);
  fs.renameSync('dir/old', 'polled');
  same((await once(poller, 'change')).map((stats) => stats.size), [2, 0]);
  fs.unwatchFile('polled');
  fs.watch('.', { persistent: false });
  fs.rmSync(process.cwd(), { recursive: true });
  process.exitCode = 0;
}

process.exitCode = 1;
main();
