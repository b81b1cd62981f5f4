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

test('a BlockList compares addresses of both families', () => {
  const list = new net.BlockList();
  list.addSubnet('192.0.2.9', 24);
  list.addSubnet('2001:DB8:0::', 32, 'IPv6');
  list.addRange('10.0.0.5', '10.0.1.0');
  list.addAddress(net.SocketAddress.parse('[::ffff:1.2.3.4]:81'));
  list.addRange('::', '1::', 'ipv6');
  const copy = new net.BlockList();
  copy.fromJSON(JSON.stringify(list));
  for (const [address, family, blocked] of [
    ['192.0.2.0', 'ipv4', true], ['192.0.3.0', 'ipv4', false], ['::ffff:c000:2ff', 'ipv6', true], ['10.0.0.4', 'ipv4', false],
    ['10.0.1.0', 'ipv4', true], ['1.2.3.4', 'ipv4', true], ['2001:db8::1%lo', 'ipv6', true], ['2001:db8::1', 'ipv4', false],
    ['2001:db9::', 'ipv6', false], ['example.com', 'ipv4', false],
  ])
    assert.deepEqual([address, list.check(address, family), copy.check(address, family)], [address, blocked, blocked]);
  assert.deepEqual(list.rules.slice(2), ['Range: IPv4 10.0.0.5-10.0.1.0', 'Subnet: IPv6 2001:db8::/32', 'Subnet: IPv4 192.0.2.9/24']);
  assert.throws(() => list.addAddress('::1'), /Invalid socket address/);
  assert.throws(() => list.addSubnet('1.2.3.4', 33), /out of range/);
  assert.throws(() => list.addRange('1.2.3.4', '1.2.3.3'), /'start' is invalid/);
});
