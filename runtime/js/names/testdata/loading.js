// What packages look at while they load.

import { deepStrictEqual, match, ok, strictEqual } from 'node:assert';
import dns from 'node:dns';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import { Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';

const { binding } = process;
const constants = binding('constants');
deepStrictEqual([constants.fs.S_IFREG, constants.fs.S_IFIFO], [32768, 4096]);
deepStrictEqual([constants.os.errno.ENOENT, constants.os.signals.SIGTERM, constants.zlib.Z_FINISH], [2, 15, 4]);
deepStrictEqual([binding('uv').errname(-2), binding('uv').errname(binding('uv').UV_EOF)], ['ENOENT', 'EOF']);
ok(binding('buffer').kStringMaxLength > 0 && binding('util').isDate(new Date()) && binding('config').hasIntl);
ok('fs' in binding('natives') && binding('http_parser').methods.includes('GET'));
strictEqual(binding('http_parser').HTTPParser.kOnBody, 3);
for (const name of ['pipe_wrap', 'stream_wrap', 'tcp_wrap', 'tty_wrap']) strictEqual(binding(name), binding(name));

const file = `${fs.mkdtempSync(`${os.tmpdir()}/loading-`)}/file`;
const written = await new Promise((done) => {
  const request = Object.assign(new (binding('fs').FSReqCallback)(), { oncomplete: (...all) => done(all) });
  binding('fs').writeBuffers(fs.openSync(file, 'w'), [Buffer.from('a'), Buffer.from('b')], null, request);
});
deepStrictEqual([...written, fs.readFileSync(file, 'utf8')], [null, 2, 'ab']);

const own = Object.values(os.networkInterfaces()).flatMap((all) => all.filter(({ family }) => family === 'IPv4'));
const { address, mac } = own.find(({ internal }) => !internal);
strictEqual(own.find(({ internal }) => internal).cidr, '127.0.0.1/8');
match(mac, /^([0-9a-f]{2}:){5}[0-9a-f]{2}$/);
const server = http.createServer((_, response) => response.end('own')).listen(0);
await once(server, 'listening');
strictEqual(await (await fetch(`http://${address}:${server.address().port}`)).text(), 'own');
server.close();

match(os.release(), /^\d+\.\d+\.\d+/);
ok(dns.getServers().length > 0 && process.env.PATH.split(':').includes('/usr/bin'));
ok(process.stdout instanceof Writable && process.stderr.writable);
await pipeline(Readable.from(['piped\n']), process.stdout);
const last = Readable.from(['done\n']);
last.pipe(process.stdout);
await once(last, 'close');
ok(process.stdout.writable);
