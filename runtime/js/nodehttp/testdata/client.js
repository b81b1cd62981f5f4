import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { portOf, thrownCode } from './local.js';

const host = '127.0.0.1';

/** Returns the options for a server that answers with some bytes. */
async function answering(bytes) {
  return { host, port: await portOf(net.createServer((socket) => socket.once('data', () => socket.end(bytes)))) };
}

/** Returns the headers of a request as they arrive. */
async function sentFor(options) {
  const server = http.createServer((request, response) => response.end(request.rawHeaders.join(' ')));
  const port = await portOf(server);
  const [response] = await once(http.get({ ...options, createConnection: () => net.connect(port, host) }), 'response');
  return (await text(response)).replace(' Connection close', '');
}

test('a list of headers is sent as it is', async () => {
  const headers = ['Cookie', 'a', 'Host', 'b', 'Cookie', 'c'];
  assert.equal(await sentFor({ headers }), headers.join(' '));
});

test('uniqueHeaders puts the values of a header in one line', async () => {
  assert.equal(await sentFor({ headers: { Host: 'a', B: [1, 2], C: [3, 4] }, uniqueHeaders: ['b'] }), 'Host a B 1; 2 C 3 C 4');
});

test('only an IPv6 address gets brackets in the header Host', async () => {
  assert.equal(await sentFor({ host: '::1' }), 'Host [::1]:80');
  assert.equal(await sentFor({ host: 'a:1', defaultPort: 80 }), 'Host a:1');
});

test('the options of a request apply to its response', async () => {
  const target = await answering('HTTP/1.1 200 OK\r\nETag: a\r\nETag: b\r\nETag: c\r\n\r\n');
  const createConnection = () => net.connect({ ...target, readableHighWaterMark: 99 });
  const request = http.get({ joinDuplicateHeaders: true, createConnection });
  request.maxHeadersCount = 2;
  const [response] = await once(request, 'response');
  assert.deepEqual([response.headers.etag, response.readableHighWaterMark], ['a, b', 99]);
});

test('a response may have the version 0.9', async () => {
  const [response] = await once(http.get(await answering('HTTP/0.9 200 OK\r\n\r\nold')), 'response');
  assert.deepEqual([response.httpVersion, response.httpVersionMajor, await text(response)], ['0.9', 0, 'old']);
});

test('the error for a malformed response has its bytes', async () => {
  const bytes = 'HTTP/1.1 200 OK\r\nA: b\r\n@: c\r\n\r\n';
  const [error] = await once(http.get(await answering(bytes)), 'error');
  assert.deepEqual([error.reason, `${error.rawPacket}`, error.bytesParsed], ['Invalid header token', bytes, bytes.indexOf('@')]);
});

test('the option timeout applies until the socket has connected', async () => {
  const target = await answering('HTTP/1.1 200 OK\r\n\r\n');
  assert.equal(thrownCode(() => http.get({ ...target, timeout: null })), 'ERR_INVALID_ARG_TYPE');
  const request = http.get({ ...target, timeout: 200_000 }).setTimeout(100_000);
  const seen = [];
  request.on('socket', (socket) => seen.push(socket.timeout));
  request.on('response', ({ socket }) => seen.push(socket.timeout));
  await once(request, 'response');
  assert.deepEqual(seen, [200_000, 100_000]);
});

test('an aborted request still reports the error of its socket', async () => {
  const request = http.get({ createConnection: () => new net.Socket().destroy(new Error('failed')) });
  const errors = [];
  request.on('error', ({ message }) => errors.push(message)).abort();
  await new Promise((resolve) => request.on('close', resolve));
  assert.deepEqual(errors, ['failed']);
});

test('createConnection of an agent takes a port and a host', async () => {
  const { port } = await answering('pong');
  const socket = new http.Agent().createConnection(port, host, () => socket.write('ping'));
  assert.equal(await text(socket), 'pong');
});
