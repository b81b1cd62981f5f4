import assert from 'node:assert/strict';
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import https from 'node:https';
import tls from 'node:tls';

const { SHARED, OWN, ROOT, KEY } = process.env;

/** Returns the server's certificate, as the socket has it when the response arrives. */
const certificateOf = (server, options, detailed = true) =>
  new Promise((resolve, reject) => {
    const read = (response) => resolve(response.resume().socket.getPeerCertificate(detailed));
    https.get(`https://${server}`, { agent: false, ...options }, read).on('error', reject);
  });

/** Returns the names in a chain. A root is its own issuer. */
const namesOf = ({ subject, issuerCertificate: next }) =>
  !next ? [subject.CN] : next.subject === subject ? [subject.CN, 'itself'] : [subject.CN, ...namesOf(next)];

async function main() {
  assert.deepEqual(tls.rootCertificates, [ROOT.trim()]);
  assert.ok(Object.isFrozen(tls.rootCertificates));

  const whole = ['leaf.test', 'middle', 'root', 'itself'];
  const peer = await certificateOf(SHARED);
  assert.deepEqual(namesOf(peer), whole);
  assert.deepEqual(namesOf(await certificateOf(SHARED, {}, false)), ['leaf.test']);
  assert.deepEqual(namesOf(await certificateOf(SHARED, { ca: [...tls.rootCertificates] })), whole); // it needs no grant tcp
  assert.deepEqual(namesOf(await certificateOf(OWN, { ca: ROOT })), whole);
  const other = new X509Certificate(peer.raw).toString();
  assert.deepEqual(namesOf(await certificateOf(OWN, { ca: other, servername: 'a.test', rejectUnauthorized: false }))[0], whole[0]);
  assert.deepEqual({ ...peer.issuer }, { O: 'Tests, Inc.', CN: 'middle' });
  assert.equal(peer.fingerprint256.replaceAll(':', ''), createHash('sha256').update(peer.raw).digest('hex').toUpperCase());

  const [leaf, middle, root] = [peer.raw, peer.issuerCertificate.raw, ROOT].map((one) => new X509Certificate(one));
  assert.deepEqual(
    [leaf.subject, leaf.issuer, leaf.validFrom, leaf.validFromDate.toISOString(), leaf.serialNumber, leaf.keyUsage],
    ['CN=leaf.test', 'O=Tests\\, Inc.\nCN=middle', 'Jan  2 03:04:05 2020 GMT', '2020-01-02T03:04:05.000Z', '0ABC', ['1.3.6.1.5.5.7.3.1']],
  );
  assert.deepEqual([leaf.ca, root.ca, root.subjectAltName, `${root}`, leaf.raw], [false, true, undefined, ROOT, peer.raw]);
  for (const [name, options, want] of [
    ['A.test', {}, 'a.test'],
    ['x.b.test', {}, '*.b.test'],
    ['x.b.test', { wildcards: false }],
    ['x.y.b.test', {}],
    ['leaf.test', {}],
    ['leaf.test', { subject: 'always' }, 'leaf.test'],
  ])
    assert.equal(leaf.checkHost(name, options), want);
  assert.deepEqual(['127.0.0.1', '0::1', '127.0.0.2'].map((ip) => leaf.checkIP(ip)), ['127.0.0.1', '0::1', undefined]);
  assert.deepEqual(['me@A.test', 'ME@a.test'].map((address) => leaf.checkEmail(address)), ['me@A.test', undefined]);
  assert.deepEqual([middle, root].map((one) => [leaf.checkIssued(one), leaf.verify(one.publicKey)]), [[true, true], [false, false]]);
  assert.deepEqual([leaf, root].map((one) => one.checkPrivateKey(createPrivateKey(KEY))), [true, false]);
  assert.throws(() => new X509Certificate('nothing'), /PEM/);
  assert.throws(() => new X509Certificate(Buffer.alloc(300 << 10, 0x30)), /the limit is 262144/);
  console.log('done');
}

main();
