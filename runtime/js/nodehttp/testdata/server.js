import events, { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { finished } from 'node:stream';
import { inherits } from 'node:util';
import { exchange, portOf, requestFor, thrownCode } from './local.js';

const last = requestFor('/', 'Connection: close');
const answerOf = (listener, sent = last, options = {}) => exchange(http.createServer(options, listener), sent);

test('a header that the app has removed gets no default', async () => {
  const without = (...names) => (_, response) => {
    for (const name of names) response.removeHeader(name);
    response.end('a');
  };
  assert.equal(await answerOf(without('Connection')), 'HTTP/1.1 200 OK|Content-Length: 1||a');
  assert.equal(await answerOf(without('Content-Length')), 'HTTP/1.1 200 OK|Connection: close|Transfer-Encoding: chunked||1|a|0||');
  assert.equal(await answerOf(without('Connection', 'Content-Length', 'Transfer-Encoding'), requestFor('/')), 'HTTP/1.1 200 OK||a');
});

test('a response that announces chunks but has no body ends its connection', async () => {
  const got = await answerOf((_, response) => response.writeHead(304, { 'Transfer-Encoding': 'chunked' }).end(), requestFor('/') + last);
  assert.equal(got, 'HTTP/1.1 304 Not Modified|Transfer-Encoding: chunked|Connection: close||');
});

test('a response refuses what it could not send', async () => {
  const codes = [];
  await answerOf((request, response) => {
    codes.push(thrownCode(() => new http.ServerResponse(request).assignSocket(request.socket)));
    codes.push(thrownCode(() => new http.ServerResponse(request).writeHead(200, { Trailer: 'a', 'Content-Length': 0 })));
    response.writeHead(204);
    codes.push(thrownCode(() => response.write('a')));
    codes.push(thrownCode(() => request.socket.setEncoding('utf8')));
    response.end();
  }, last, { rejectNonStandardBodyWrites: true });
  assert.deepEqual(codes, ['ERR_HTTP_SOCKET_ASSIGNED', 'ERR_HTTP_TRAILER_INVALID', 'ERR_HTTP_BODY_NOT_ALLOWED', 'ERR_HTTP_SOCKET_ENCODING']);
});

test('early hints need a link', async () => {
  const got = await answerOf((_, response) => {
    for (const hints of [{}, { link: [] }, { link: '</a>' }]) response.writeEarlyHints(hints);
    response.end();
  });
  assert.deepEqual(got.match(/HTTP\S+ \d+/g), ['HTTP/1.1 103', 'HTTP/1.1 200']);
});

test('a response is finished as soon as its socket has taken it', async () => {
  let finished;
  await answerOf((_, response) => (finished = response.end('a').writableFinished));
  assert.equal(finished, true);
});

test('finished waits until a response has closed', async () => {
  const { promise, resolve } = Promise.withResolvers();
  await answerOf((_, response) => finished(response.end(), () => resolve(response.closed)));
  assert.equal(await promise, true);
});

test('the options of a server apply to its requests and responses', async () => {
  const options = { uniqueHeaders: ['List'], joinDuplicateHeaders: true, highWaterMark: 99, requestTimeout: 7000 };
  const server = http.createServer(options, (request, response) => {
    response.setHeader('list', ['a', 'b']);
    response.end(`${request.headers.from} ${request.rawHeaders.length} ${request.readableHighWaterMark} ${server.headersTimeout}`);
  });
  server.maxHeadersCount = 4;
  const got = await exchange(server, requestFor('/', 'Connection: close', 'From: 1', 'From: 2', ...Array(40).fill('From: 3')));
  assert.equal(got, 'HTTP/1.1 200 OK|list: a; b|Connection: close|Content-Length: 14||1, 2 8 99 7000');
});

test('shouldUpgradeCallback chooses the requests that leave HTTP', async () => {
  const server = http.createServer({ shouldUpgradeCallback: ({ url }) => url === '/yes' }, (_, response) => response.end('plain'));
  server.on('upgrade', (_, socket) => socket.end('upgraded'));
  const socket = net.connect(await portOf(server), '127.0.0.1');
  socket.write(requestFor('/no', 'Connection: upgrade', 'Upgrade: a'));
  assert.ok(`${await once(socket, 'data')}`.endsWith('plain'));
  socket.write(requestFor('/yes', 'Connection: upgrade', 'Upgrade: a'));
  assert.equal(await text(socket), 'upgraded');
});

test('client is the socket of a request, until the app assigns it', async () => {
  const got = await answerOf((request, response) => {
    const isSocket = request.client === request.socket;
    request.client = 'own';
    response.end(`${isSocket} ${request.client} ${request.socket === response.socket}`);
  });
  assert.ok(got.endsWith('true own true'), got);
});

test('a function can inherit from Server', async () => {
  function Greeter() {
    http.Server.call(this, (_, response) => response.end('hello'));
  }
  inherits(Greeter, http.Server);
  assert.ok((await exchange(new Greeter(), last)).endsWith('hello'));
});

test('with captureRejections, a listener that fails ends its response', async () => {
  events.captureRejections = true;
  try {
    const got = await answerOf(async (_, response) => {
      response.setHeader('Cache-Control', 'max-age=99');
      throw new Error('failed');
    });
    assert.equal(got, 'HTTP/1.1 500 Internal Server Error|Connection: close|Content-Length: 21||Internal Server Error');
    const cut = await answerOf((_, response) => response.on('custom', () => Promise.reject(new Error('failed'))).emit('custom'));
    assert.equal(cut, '');
  } finally {
    events.captureRejections = false;
  }
});

test('an error on a socket ends its connection', async () => {
  const got = await answerOf((request) => request.socket.emit('error', new Error('failed')));
  assert.equal(got, 'HTTP/1.1 400 Bad Request|Connection: close||');
});

test('close spares a connection whose request has begun to arrive', async () => {
  const server = http.createServer((_, response) => response.end('answered'));
  const socket = net.connect(await portOf(server), '127.0.0.1');
  socket.write(last.slice(0, 9));
  const [accepted] = await once(server, 'connection');
  await once(accepted, 'data');
  server.close();
  socket.write(last.slice(9));
  assert.ok((await text(socket)).endsWith('answered'));
});

test('after close, a busy connection of the script stays open for keepAliveTimeout', async () => {
  const server = http.createServer({ keepAliveTimeout: 1 }, (_, response) => {
    server.close();
    response.end();
  });
  let timeouts = 0;
  server.on('timeout', (socket) => socket.destroy(void timeouts++));
  await exchange(server, requestFor('/'));
  assert.equal(timeouts, 1);
});

// The node uses a connection again once it has the head of a response to HEAD.
test('a request behind an unfinished response arrives although its client has left', async () => {
  const { promise, resolve } = Promise.withResolvers();
  const server = http.createServer((request, response) => {
    if (request.method === 'POST') resolve(text(request));
    else request.socket.on('end', () => setImmediate(() => response.end()));
  });
  const socket = net.connect(await portOf(server), '127.0.0.1');
  socket.end(`${requestFor('/')}POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nbody`);
  await text(socket);
  assert.equal(await Promise.race([promise, new Promise((lose) => setImmediate(lose, 'lost'))]), 'body');
});
