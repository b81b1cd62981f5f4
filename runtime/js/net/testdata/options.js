import { subscribe } from 'node:diagnostics_channel';
import fs from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import tls from 'node:tls';

/** Returns the body, or the error as text. */
const ask = (url, options = {}, onSocket = () => {}) =>
  new Promise((resolve, reject) => {
    (url.startsWith('https') ? https : http).get(url, options, resolve).on('error', reject).on('socket', onSocket);
  }).then(text, (error) => `${error.code} ${error.message}`);
const has = (got, want) => assert.ok(got.includes(want), `${got} lacks ${want}`);
const headers = { Host: 'db.test' };

test('Host is sent if the grant allows it', async ({ WEB, NAMED }) => {
  assert.equal(await ask(`http://${WEB}`, { headers }), 'db.test');
  has(await ask(`http://${NAMED}`, { headers }), 'names another site');
  assert.equal(await (await fetch(`http://${WEB}`, { headers })).text(), WEB);
});

test('only requests with settings of their own need the grant tcp', async ({ WEB }) => {
  for (const options of [{ servername: 'a.test' }, { headers }, { minVersion: 'TLSv1.3' }, { ciphers: 'HIGH:!SHA1' }])
    has(await ask(`https://${WEB}`, options), 'EACCES connect');
  has(await ask(`https://${WEB}`, { minVersion: 'TLSv1.2', ecdhCurve: 'auto', maxRedirects: 3 }), 'fetch GET');
  has(await ask(`http://${WEB}`, { localAddress: '127.0.0.2' }), 'lacks the option localAddress');
  has(await ask(`http://${WEB}`, { blockList: {} }), 'lacks the option blockList');
  const ofStripe = 'DEFAULT:!aNULL:!eNULL:!LOW:!EXPORT:!SSLv2:!MD5';
  has(await ask(`https://${WEB}`, { ciphers: ofStripe }), 'fetch GET');
});

test('the handshake follows the options', async ({ SECURE, ROOTS: ca }) => {
  const using = (options) => ask(`https://${SECURE}`, { ca, headers, ...options });
  for (const ciphers of [undefined, 'DEFAULT@SECLEVEL=0', 'SSLv3', 'ECDHE+AESGCM:!aNULL', 'ECDHE-ECDSA-CHACHA20-POLY1305'])
    assert.equal(await using({ ciphers, secureProtocol: 'TLSv1_2_method' }), 'db.test');
  for (const [options, want] of [
    [{ servername: 'bank.test' }, 'ERR_TLS_CERT_ALTNAME_INVALID'],
    [{ minVersion: 'TLSv1.3' }, 'protocol version'],
    [{ secureOptions: 1 << 27 }, 'protocol version'],
    [{ maxVersion: 'TLSv1.1' }, 'ERR_TLS_INVALID_PROTOCOL_VERSION'],
    [{ minVersion: '1.3' }, 'ERR_TLS_INVALID_PROTOCOL_VERSION'],
    [{ ciphers: 'HIGH:!ECDSA' }, 'handshake failure'],
    [{ ecdhCurve: 'P-384' }, 'handshake failure'],
    [{ sigalgs: 'ed25519' }, 'ERR_OPTION_NOT_IMPLEMENTED'],
  ])
    has(await using(options), want);
});

test('a pin is checked before the request is sent', async ({ SECURE, WEB, ROOTS: ca }) => {
  const pin = (s) => s.on('secureConnect', () => s.destroy(new Error(`key of ${s.getPeerCertificate().pubkey.length}`)));
  has(await ask(`https://${SECURE}/secret`, { ca, headers }, pin), 'key of 44');
  has(await ask(`https://${WEB}`, {}, pin), 'grant tcp');
  has(await ask(`https://${WEB}`, {}, (s) => s.on('secureConnect', Date.now)), 'fetch GET');
  has(await ask(`https://${WEB}`, {}, (s) => queueMicrotask(() => pin(s))), 'ERR_TLS_INVALID_STATE');
});

test("a pin that can't be checked fails although its listener catches the error", async ({ WEB }) => {
  const check = async (s) => s.getPeerCertificate?.();
  has(await ask(`https://${WEB}`, {}, (s) => s.on('secureConnect', () => check(s).catch(() => {}))), `grant tcp:connect:${WEB}`);
});

test('a pin may wait for microtasks before the request is sent', async ({ SECURE, WEB, ROOTS: ca }) => {
  const check = async (s) => {
    for (let n = 0; n < 20; n++) await n;
    if (s.getPeerCertificate?.()) s.destroy(new Error('wrong key'));
  };
  const pin = (s) => s.on('secureConnect', () => check(s).catch(() => {}));
  has(await ask(`https://${SECURE}/secret`, { ca, headers }, pin), 'wrong key');
  has(await ask(`https://${WEB}`, {}, pin), `grant tcp:connect:${WEB}`);
});

test('a shared connection has no certificate to report', async ({ WEB }) => {
  for (const event of ['secureConnect', 'close']) {
    let socket;
    await ask(`https://${WEB}`, {}, (s) => (socket = s.on(event, Date.now)));
    assert.equal(socket.getPeerCertificate, undefined);
  }
});

test('ciphers restricts only TLS 1.2', async ({ NEWER, SECURE, WEB, ROOTS: ca }) => {
  assert.equal(await ask(`https://${NEWER}`, { ca, headers, ciphers: 'TLS_AES_256_GCM_SHA384' }), 'db.test');
  assert.equal(await ask(`https://${SECURE}`, { ca, headers, ciphers: `${tls.DEFAULT_CIPHERS}:!SHA1` }), 'db.test');
  has(await ask(`https://${WEB}`, { ciphers: tls.DEFAULT_CIPHERS }), 'fetch GET');
});

test('a request goes on after it has left the shared connections', async ({ SECURE }) => {
  let name;
  const got = await ask(`https://${SECURE}`, {}, (s) => {
    process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0'; // the host doesn't trust the test's server
    s.once('secureConnect', () => (name = s.getPeerCertificate().subject.CN));
  });
  assert.deepEqual([got, name], [SECURE, 'db.test']);
});

test('NODE_EXTRA_CA_CERTS adds roots', async ({ SECURE, WEB, ROOTS }) => {
  fs.writeFileSync((process.env.NODE_EXTRA_CA_CERTS = '/tmp/roots.pem'), ROOTS);
  assert.equal(await ask(`https://${SECURE}`, { headers }), 'db.test');
  has(await ask(`https://${WEB}`), 'fetch GET');
});

test('servers and clients publish their requests', async () => {
  const seen = [];
  const names = `client.request.created client.request.start server.response.created server.request.start handler
    server.response.finish client.response.finish client.request.error`.split(/\s+/);
  for (const name of names) subscribe(`http.${name}`, ({ request }) => request.method === 'GET' && seen.push(name));
  http.createServer((_, response) => seen.push('handler') && response.end()).listen(3000);
  await ask('http://localhost:3000');
  await ask('http://localhost:3000', {}, (socket) => socket.destroy());
  assert.deepEqual(seen.slice(0, 5), names.slice(0, 5));
  assert.deepEqual([...new Set(seen)].sort(), names.sort());
});

test('a subclass of a server for TLS learns why it is refused', () => {
  function Both() {
    this.removeAllListeners('connection');
    https.Server.call(this);
  }
  Object.setPrototypeOf(Both.prototype, https.Server.prototype);
  assert.throws(() => new Both(), /the node handles TLS/);
});
