import { httpServerHandler } from 'cloudflare:node';
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';

const server = http.createServer((request, response) => {
  response.sendDate = false;
  if (request.url === '/echo') request.pipe(response.setHeader('Set-Cookie', ['a', 'b']));
  else if (request.url === '/cut') response.write('a', () => response.destroy());
  else if (request.url === '/open') response.on('close', () => server.emit('left')).write('a');
  else response.end(request.url);
});
const { fetch } = httpServerHandler(server);

test('requests on one connection are answered in order, however their bytes arrive', async () => {
  const sent = 'POST /echo HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1;x\r\na\r\n0\r\nT: 1\r\n\r\n' +
    'POST /unread HTTP/1.1\r\nContent-Length: 2\r\n\r\nabHEAD /c HTTP/1.1\r\nConnection: close\r\n\r\n';
  for (const pieces of [[sent], [...sent]]) {
    const socket = net.connect(server.address().port);
    for (const piece of pieces) await scheduler.wait(0, void socket.write(piece));
    assert.deepEqual((await text(socket)).replaceAll('\r\n', '|').split('HTTP/1.1 200 OK|'), [
      '',
      'Set-Cookie: a|Set-Cookie: b|Connection: keep-alive|Transfer-Encoding: chunked||1|a|0||',
      'Connection: keep-alive|Content-Length: 7||/unread',
      'Connection: close||',
    ]);
  }
});

test('ambiguous messages are refused', async () => {
  for (const header of ['Content-Length: 1\r\nTransfer-Encoding: chunked', 'Content-Length: +1', 'A : b', `A: ${'b'.repeat(20_000)}`]) {
    assert.ok(/^HTTP.1.1 4(00|31)/.test(await text(net.connect(server.address().port).end(`GET / HTTP/1.1\r\n${header}\r\n\r\n`))));
  }
  assert.throws(() => new http.ServerResponse({}).setHeader('a', 'b\r\nc: d'), /Invalid character/);
});

test('cloudflare:node streams both ways, and passes on how a response ends', async () => {
  const body = 'ü'.repeat(500_000);
  const response = await fetch(new Request('http://a/echo', { method: 'POST', body }));
  assert.deepEqual([response.headers.getSetCookie(), (await response.text()) === body], [['a', 'b'], true]);
  await assert.rejects((await fetch(new Request('http://a/cut'))).text(), /before the end/);
  await Promise.all([once(server, 'left'), fetch(new Request('http://a/open', { signal: AbortSignal.timeout(1) }))]);
});

test('cloudflare:node follows the options of the server, and accepts a response with trailers', async () => {
  const own = http.createServer({ uniqueHeaders: ['list'], highWaterMark: 99 }, (request, response) => {
    response.writeHead(200, { List: ['a', 'b'], Trailer: 'c' }).end(`${request.readableHighWaterMark}`);
  });
  const response = await httpServerHandler(own).fetch(new Request('http://a/'));
  assert.deepEqual([response.headers.get('list'), await response.text()], ['a; b', '99']);
});
