import { connect } from 'cloudflare:sockets';
import dns from 'node:dns/promises';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';

const at = (address) => ({ host: address.split(':')[0], port: address.split(':')[1] });
const codeOf = async (emitter) => (await once(emitter, 'error'))[0].code;
const event = (target, name) => new Promise((resolve) => target.addEventListener(name, resolve));

test('a socket of Workers sends megabytes, and reads after it has closed its side', async ({ HYPERDRIVE }) => {
  assert.deepEqual([HYPERDRIVE.user, HYPERDRIVE.password, HYPERDRIVE.database], ['u', 'p@', 'd']);
  const [socket, long] = [HYPERDRIVE.connect(), 'ü'.repeat(3e6)];
  new Response(`\n${long}`).body.pipeTo(socket.writable);
  assert.ok((await text(socket.readable)) === long);
  await socket.closed;
});

test('a socket of Workers checks the certificate after startTls', async (env) => {
  const socket = connect(env.ECHO, { secureTransport: 'starttls' });
  const reader = socket.readable.getReader();
  await socket.writable.getWriter().write('STARTTLS\n');
  await reader.read();
  const waiting = reader.read();
  await assert.rejects(socket.startTls().opened, /unknown authority/);
  assert.ok((await waiting).done);
});

test('STARTTLS takes over a socket that is reading', async (env) => {
  for (let n = 0; n < 20; n++) {
    const socket = net.connect(at(env.ECHO));
    socket.write('STARTTLS\n');
    await once(socket, 'data');
    if (n % 2) await scheduler.wait(1);
    const secure = tls.connect({ socket, ca: [Buffer.from(env.ROOTS)] }).end('secret');
    assert.deepEqual([await text(secure), secure.authorized, secure.getProtocol()], ['secret', true, 'TLSv1.3']);
  }
});

test('TLS waits for a socket that connects later', async (env) => {
  const socket = new net.Socket();
  const secure = tls.connect({ socket, ca: env.ROOTS });
  socket.connect(at(env.SECURE));
  await once(secure, 'secureConnect');
  assert.equal(secure.authorized, true);
});

test('TLS trusts only whom the options name', async ({ SECURE, ROOTS: ca }) => {
  const open = (options) => tls.connect({ ...at(SECURE), ...options });
  assert.equal(await codeOf(open()), 'UNABLE_TO_VERIFY_LEAF_SIGNATURE');
  assert.equal(await codeOf(open({ checkServerIdentity() {} })), 'UNABLE_TO_VERIFY_LEAF_SIGNATURE');
  for (const checkServerIdentity of [undefined, tls.checkServerIdentity]) {
    assert.equal(await codeOf(open({ ca, servername: 'other.test', checkServerIdentity })), 'ERR_TLS_CERT_ALTNAME_INVALID');
    await once(open({ ca, servername: 'example.com', checkServerIdentity }), 'secureConnect');
  }
  const careless = open({ rejectUnauthorized: false });
  await once(careless, 'secureConnect');
  assert.equal(careless.authorized, false);
});

test('failures have the codes of Node.js, and name the missing permission', async (env) => {
  assert.equal(await codeOf(net.connect(at(env.CLOSED))), 'ECONNREFUSED');
  assert.equal(await codeOf(http.get(at(env.CLOSED))), 'ECONNREFUSED');
  assert.equal(await codeOf(http.get(at(env.WEB))), 'EACCES');
  await assert.rejects(text(net.connect(at(env.HTTP))), RegExp(`EACCES.*tcp:connect:${env.HTTP}`));
  await assert.rejects(dns.lookup('other.test'), /EACCES/);
});

test('a revoked permission ends the connection', async (env) => {
  const socket = net.connect(at(env.ECHO));
  socket.write('REVOKE\n');
  await assert.rejects(text(socket), /revoked/);
});

test('a script has 256 connections', async (env) => {
  const all = [];
  for (let n = 0; n < 256; n++) await (all[n] = connect(env.ECHO)).opened;
  await assert.rejects(connect(env.ECHO).opened, /256 connections/);
  await all[0].close();
  await connect(env.ECHO).opened;
});

test('the client of node:http needs only the capability http', async (env) => {
  const respond = async (request) => (await once(request, 'response'))[0];
  const post = () => http.request(`http://${env.HTTP}/a?b`, { method: 'post' });
  const response = await respond(post().end('ü'));
  assert.deepEqual([response.headers['set-cookie'], await text(response)], [['a=1', 'b=2'], 'POST /a?b 2 2']);
  const streamed = post();
  for (let n = 0; n < 30; n++) if (!streamed.write(Buffer.alloc(1e5))) await once(streamed, 'drain');
  assert.equal(await text(await respond(streamed.end())), 'POST /a?b -1 3000000');
  await assert.rejects(text(await respond(http.get(`http://${env.HTTP}/cut`).on('error', () => {}))), /aborted/);
  assert.equal(await text(await respond(https.get({ ...at(env.SECURE), ca: env.ROOTS }))), 'GET / 0 0');
});

test('new WebSocket keeps the order of messages', async (env) => {
  const [socket, got] = [new WebSocket(`ws://${env.WEB}/socket`, ['other', 'chat']), []];
  assert.throws(() => socket.send('early'), 'InvalidStateError');
  await event(socket, 'open');
  for (let n = 0; n < 100; n++) socket.send(n % 2 ? `${n}` : new Uint8Array(n));
  socket.onmessage = ({ data }) => got.push(data.byteLength ?? +data) === 100 && socket.close(4000, 'done');
  const { code, wasClean } = await event(socket, 'close');
  assert.deepEqual([socket.protocol, code, wasClean, got], ['chat', 4000, true, [...Array(100).keys()]]);
  assert.ok(/status 200/.test((await event(new WebSocket(`ws://${env.WEB}/`), 'error')).message));
  assert.ok(/unknown authority/.test((await event(new WebSocket(`wss://${env.SECURE}/socket`), 'error')).message));
});

test('fetch opens a WebSocket', async (env) => {
  const { webSocket } = await fetch(`http://${env.WEB}/socket`, { headers: { upgrade: 'websocket', reason: 'mine' } });
  webSocket.accept();
  webSocket.send('close');
  const { code, reason } = await event(webSocket, 'close');
  assert.deepEqual([code, reason], [4001, 'mine']);
});
