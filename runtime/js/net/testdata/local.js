// These tests need no grant.

import diagnostics from 'node:diagnostics_channel';
import { once } from 'node:events';
import net from 'node:net';
import tls from 'node:tls';

const host = '127.0.0.1';

async function portOf(server) {
  await once(server.listen(0, host), 'listening');
  return server.address().port;
}

test('servers and sockets publish on diagnostics channels', async () => {
  const seen = [];
  const stages = ['asyncStart', 'asyncEnd', 'error'].map((stage) => `tracing:net.server.listen:${stage}`);
  for (const name of [...stages, 'net.client.socket', 'net.server.socket'])
    diagnostics.subscribe(name, (message) => seen.push(`${name.split(':').at(-1)} ${Object.keys(message)}`));
  const port = await portOf(net.createServer((socket) => socket.end()));
  await once(net.connect(port, host).resume(), 'close');
  await once(net.createServer().listen(port, host), 'error');
  assert.deepEqual(seen, [
    'asyncStart server,options', 'asyncEnd server', 'net.client.socket socket', 'net.server.socket socket',
    'asyncStart server,options', 'error server,error',
  ]);
});

test('a long write to a closed connection fails', async () => {
  const server = net.createServer({ allowHalfOpen: true });
  const client = net.connect(await portOf(server), host);
  const [[socket]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
  client.destroy();
  socket.on('error', () => {}); // the callback gets it, too
  assert.ok(await new Promise((resolve) => socket.write(Buffer.alloc(8 << 20), resolve)));
});

test('checkServerIdentity matches wildcards, and says what is wrong', () => {
  const reasonOf = (name, subjectaltname, CN) => tls.checkServerIdentity(name, { subjectaltname, subject: { CN } })?.reason;
  for (const pattern of ['db-*.shop.test', '*1.SHOP.test.', '*.shop.test']) assert.equal(reasonOf('db-1.shop.test', `DNS:${pattern}`), undefined);
  for (const pattern of ['db-*-1.shop.test', 'd**.shop.test', 'db-1.*.test', '*.test', '*.*.test'])
    assert.equal(reasonOf('db-1.shop.test', `DNS:${pattern}`), `Host: db-1.shop.test. is not in the cert's altnames: DNS:${pattern}`);
  assert.ok(reasonOf('shop.test', 'DNS:*.test'));
  assert.ok(reasonOf('\u212a.test', 'DNS:k.test'));
  assert.equal(reasonOf('a.test', '', 'b.test'), "Host: a.test. is not cert's CN: b.test");
  assert.equal(reasonOf('10.0.0.1', 'DNS:10.0.0.1, IP Address:10.0.0.2'), "IP: 10.0.0.1 is not in the cert's list: 10.0.0.2");
});

test('a TLSSocket takes allowHalfOpen from its socket', () => {
  const socket = new tls.TLSSocket(new net.Socket({ allowHalfOpen: true }));
  assert.equal(socket.allowHalfOpen, true);
});

test('the error of a handshake has the address', async () => {
  const port = await portOf(net.createServer((socket) => socket.end()));
  const [error] = await once(tls.connect(port, host), 'error');
  assert.deepEqual([error.host, error.port], [host, port]);
});

test('a TLSSocket for a server is refused', () => {
  assert.throws(() => new tls.TLSSocket(new net.Socket(), { isServer: true }), /lacks the option isServer/);
});
