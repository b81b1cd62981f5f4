// Node passes these tests too, except those that begin with "only here".

import { Buffer } from 'node:buffer';
import nodeCrypto, {
  constants, createCipheriv, createDecipheriv, createHash, createHmac, createPrivateKey, createPublicKey, createSecretKey, createSign,
  createVerify, diffieHellman, generateKeyPair, generateKeyPairSync, getCiphers, getHashes, hash, hkdf, hkdfSync, KeyObject, pbkdf2,
  pbkdf2Sync, privateDecrypt, publicEncrypt, randomBytes, randomFill, randomFillSync, randomInt, scrypt, scryptSync, sign,
  timingSafeEqual, verify,
} from 'node:crypto';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import stored from './vectors.json';

const vectors = JSON.parse(JSON.stringify(stored), (_, value) => (value?.hex === undefined ? value : Buffer.from(value.hex, 'hex')));
const vectorOf = (name) => vectors.find((vector) => vector.own.algorithm.name === name);
const keysOf = ({ own, other }) => [
  createPrivateKey({ key: own.formats.pkcs8, format: 'der', type: 'pkcs8' }),
  createPublicKey({ key: other.formats.jwk, format: 'jwk' }),
];
const text = 'The quick brown fox jumps over the lazy dog';
const data = Buffer.from(text);
const hex = (bytes) => Buffer.from(bytes).toString('hex');
const failsWith = (code, f) => assert.equal(assert.throws(f).code, code);

/** Compares many results with those of Node at once. */
const matches = (results, want) => assert.equal(hash('sha1', results.join(' ')).slice(0, 12), want, results.join(' '));

const hashes = ['md5', 'sha1', 'sha224', 'sha256', 'sha384', 'sha512', 'sha512-224', 'sha512-256', 'sha3-224', 'sha3-256', 'sha3-384', 'sha3-512'];

test('hashes and HMACs agree with Node', () => {
  assert.ok(hashes.every((name) => getHashes().includes(name)));
  const names = [...hashes, 'SHA256', 'sha-256', 'RSA-SHA1', 'sha512WithRSAEncryption', 'SHA-512/256'];
  matches(names.map((name) => createHash(name).update(text).update('ff', 'hex').update(new DataView(new ArrayBuffer(3))).digest('base64url')), '35d74c2ac597');
  matches(names.map((name) => createHmac(name, text.repeat(4)).update('é').update('é', 'latin1').digest('hex')), '12dfced20b9d');
  matches(['', data, createSecretKey('6b', 'hex')].map((key) => hex(createHmac('sha256', key).digest())), '7b18ab6ed338');
  assert.ok(Buffer.isBuffer(hash('md5', data, 'buffer')));
});

test('SHAKE gives results of any length', () => {
  const results = ['shake128', 'SHAKE-256'].flatMap((name) => [undefined, 0, 16, 500].map((outputLength) => createHash(name, { outputLength }).update(text).update(text.repeat(9)).digest('hex')));
  matches([...results, createHash('shake256', { outputLength: 3 }).update(text).copy({ outputLength: 5 }).digest('hex'), hash('shake128', text)], 'a8c4eef24686');
  failsWith('ERR_OUT_OF_RANGE', () => createHash('shake128', { outputLength: -1 }));
  assert.throws(() => createHmac('shake128', 'key'));
});

test('a hash can be copied, and ends with its digest', () => {
  const first = createHash('sha256').update('a');
  assert.equal(first.copy().update('b').digest('hex'), hash('sha256', 'ab'));
  assert.equal(first.digest('hex'), hash('sha256', 'a'));
  failsWith('ERR_CRYPTO_HASH_FINALIZED', () => first.update('c'));
  failsWith('ERR_INVALID_ARG_TYPE', () => createHash('md5').update(1));
  failsWith('ERR_INVALID_ARG_TYPE', () => createHmac('md5', undefined));
  assert.throws(() => createHash('sha257'));
});

test('hashes, ciphers and signatures are streams', async () => {
  const all = async (stream) => Buffer.concat(await Array.fromAsync(stream));
  const source = () => Readable.from([data.subarray(0, 5), data.subarray(5)]);
  assert.equal(hex(await all(source().pipe(createHash('sha256')))), hash('sha256', data));

  const mac = createHmac('sha1', 'key').setEncoding('hex');
  mac.end(text);
  assert.equal(mac.read(), 'de7c9b85b8b78aa6bc8a7a36f70a90701c9db4d9');

  const args = ['aes-128-cbc', Buffer.alloc(16), Buffer.alloc(16)];
  assert.equal(String(await all(source().pipe(createCipheriv(...args)).pipe(createDecipheriv(...args)))), text);

  const [own, other] = keysOf(vectorOf('ECDSA'));
  const signer = createSign('sha256');
  signer.write(text);
  signer.end();
  assert.ok(verify('sha256', data, other, signer.sign(own)));
});

test('derived keys agree with Node', async () => {
  const cases = [
    [pbkdf2Sync, pbkdf2, 'password', 'salt', 100, 70, 'sha512'],
    [hkdfSync, hkdf, 'sha256', createSecretKey(data), 'salt', '', 70],
    [scryptSync, scrypt, 'password', 'salt', 20],
    [scryptSync, scrypt, data, data, 70, { cost: 16, r: 3, p: 2 }],
  ];
  const results = cases.map(([sync, , ...args]) => hex(sync(...args)));
  matches(results, 'e00503236b88');
  assert.deepEqual(await Promise.all(cases.map(([, later, ...args]) => promisify(later)(...args).then(hex))), results);
  failsWith('ERR_OUT_OF_RANGE', () => pbkdf2Sync('a', 'b', 0, 8, 'sha1'));
  failsWith('ERR_INVALID_ARG_TYPE', () => pbkdf2('a', 'b', 1, 8, 'sha1'));
  failsWith('ERR_CRYPTO_INVALID_KEYLEN', () => hkdfSync('sha1', 'a', 'b', 'c', 5101));
});

test('ciphers agree with Node, however the data is split', () => {
  const message = Buffer.from(`${text} €€€€€€€€€€€€`);
  const results = [];
  for (const [name, ivLength] of [['aes-128-cbc', 16], ['aes192', 16], ['aes-256-ctr', 16], ['AES-128-ECB', 0], ['aes-256-gcm', 12], ['aes-128-gcm', 16]]) {
    assert.ok(getCiphers().includes(name.toLowerCase()));
    const args = [name, data.subarray(0, name.match(/\d+/)[0] / 8), ivLength ? Buffer.alloc(ivLength, 0xff) : null];
    for (const size of [1, 7, 16, 100]) {
      const run = (cipher, input, encoding) => {
        let output = '';
        for (let at = 0; at < input.length; at += size) output += cipher.update(input.subarray(at, at + size), undefined, encoding);
        return output + cipher.final(encoding);
      };
      const [cipher, decipher] = [createCipheriv(...args), createDecipheriv(...args)];
      if (name.endsWith('gcm')) for (const each of [cipher, decipher]) each.setAAD(data);
      results.push(run(cipher, message, 'base64'));
      const encrypted = Buffer.from(results.at(-1), 'base64');
      if (name.endsWith('gcm')) {
        results.push(hex(cipher.getAuthTag()));
        decipher.setAuthTag(cipher.getAuthTag());
      }
      assert.equal(run(decipher, encrypted, 'utf8'), String(message));
    }
  }
  matches(results, '5c29d9ca8df3');
});

test('ciphers reject what is wrong', () => {
  const [key, iv] = [Buffer.alloc(16), Buffer.alloc(16)];
  const finish = (cipher, input) => Buffer.concat([cipher.update(input), cipher.final()]);
  failsWith('ERR_CRYPTO_UNKNOWN_CIPHER', () => createCipheriv('rot13', key, iv));
  failsWith('ERR_CRYPTO_INVALID_KEYLEN', () => createCipheriv('aes-256-cbc', key, iv));
  failsWith('ERR_CRYPTO_INVALID_IV', () => createCipheriv('aes-128-cbc', key, null));
  failsWith('ERR_OSSL_BAD_DECRYPT', () => finish(createDecipheriv('aes-128-cbc', key, iv), iv));
  failsWith('ERR_OSSL_WRONG_FINAL_BLOCK_LENGTH', () => finish(createDecipheriv('aes-128-cbc', key, iv), data));
  failsWith('ERR_OSSL_WRONG_FINAL_BLOCK_LENGTH', () => finish(createCipheriv('aes-128-cbc', key, iv).setAutoPadding(false), data));
  assert.equal(finish(createDecipheriv('aes-128-cbc', key, iv).setAutoPadding(false), iv).length, 16);

  const cipher = createCipheriv('aes-128-gcm', key, iv, { authTagLength: 8 });
  failsWith('ERR_CRYPTO_INVALID_STATE', () => cipher.getAuthTag());
  const encrypted = finish(cipher, data);
  const decipher = () => createDecipheriv('aes-128-gcm', key, iv, { authTagLength: 8 });
  assert.equal(String(finish(decipher().setAuthTag(cipher.getAuthTag()), encrypted)), text);
  assert.throws(() => finish(decipher().setAuthTag(Buffer.alloc(8)), encrypted), /unable to authenticate/);
  assert.throws(() => finish(decipher(), encrypted), /unable to authenticate/);
  failsWith('ERR_CRYPTO_INVALID_AUTH_TAG', () => decipher().setAuthTag(cipher.getAuthTag().subarray(0, 4)));
  failsWith('ERR_CRYPTO_INVALID_AUTH_TAG', () => createDecipheriv('aes-128-gcm', key, iv).setAuthTag(cipher.getAuthTag()));
});

test('keys have the encodings of Node', () => {
  const results = [];
  for (const [name, ...types] of [['RSA-PSS', 'pkcs1', 'pkcs1'], ['ECDSA', 'sec1'], ['Ed25519'], ['X25519']]) {
    const [own, other] = keysOf(vectorOf(name));
    assert.ok(createPublicKey(own).equals(other) && !own.equals(other));
    assert.ok(createPublicKey(own.export({ format: 'pem', type: 'pkcs8' })).equals(other));
    for (const [key, create, ...structures] of [[own, createPrivateKey, 'pkcs8', types[0]], [other, createPublicKey, 'spki', types[1]]]) {
      results.push(key.type, key.asymmetricKeyType, Object.entries(key.asymmetricKeyDetails), Object.entries(key.export({ format: 'jwk' })).sort());
      for (const type of structures.filter(Boolean)) {
        const pem = key.export({ format: 'pem', type });
        results.push(pem);
        assert.ok(create(Buffer.from(`A comment\r\n${pem.replaceAll('\n', '\r\n')}`)).equals(key));
        assert.ok(create({ key: key.export({ format: 'der', type }), format: 'der', type }).equals(key));
      }
    }
    assert.throws(() => createPrivateKey(other.export({ format: 'pem', type: 'spki' })));
    failsWith('ERR_CRYPTO_INVALID_KEY_OBJECT_TYPE', () => createHmac('sha1', other));
  }
  matches(results, 'f85267ca87b8');
  assert.throws(() => createPublicKey('a secret'));
});

test('a certificate gives its public key', () => {
  const certificate = `-----BEGIN CERTIFICATE-----
MIIBbjCCAROgAwIBAgIUDr/U9jnpuPym0VTEeUwBjgBQxokwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBdDAeFw0yNjEyMjkwMjI3MjJaFw0yNjEyMzAwMjI3MjJaMAwx
CjAIBgNVBAMMAXQwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAATHGpsT0CvqejdF
VXwRZ+zEh6n6RIQyEE1Je5a7Jj1bSvztHPQ7QIqIh9qOQILO1CMoSI4utpQ0eHtc
o20HXNI6o1MwUTAdBgNVHQ4EFgQU9X3w5aMIW+gUWq6NH26ZcMj4J0UwHwYDVR0j
BBgwFoAU9X3w5aMIW+gUWq6NH26ZcMj4J0UwDwYDVR0TAQH/BAUwAwEB/zAKBggq
hkjOPQQDAgNJADBGAiEAwAre7P9ka8Zn/62BJ3eCfWHwXfS0br71Jl7iXptzWTEC
IQCwcb2nr1JnFp4fPOfbEDPHGq+14idK+UW32fRMiubzbQ==
-----END CERTIFICATE-----`;
  matches([createPublicKey(certificate).export({ format: 'jwk' }).x], 'e1d654a962d5');
});

test('keys pass between both APIs', async () => {
  assert.equal(nodeCrypto.subtle, crypto.subtle);
  assert.equal(nodeCrypto.webcrypto, crypto);
  const [own] = keysOf(vectorOf('Ed25519'));
  assert.ok(KeyObject.from(own.toCryptoKey('Ed25519', true, ['sign'])).equals(own));
  const secret = KeyObject.from(await crypto.subtle.importKey('raw', data, { name: 'HMAC', hash: 'SHA-1' }, true, ['sign']));
  assert.deepEqual([secret.type, secret.symmetricKeySize, String(secret.export())], ['secret', data.length, text]);
});

test('signatures agree with Node', async () => {
  for (const vector of vectors.filter(({ operation, other }) => operation === 'sign' && other)) {
    const [own, other] = keysOf(vector);
    for (const { params, result } of vector.results) {
      const name = params.hash ?? vector.own.algorithm.hash?.name;
      const options = { dsaEncoding: 'ieee-p1363' };
      if (params.name === 'RSA-PSS') Object.assign(options, { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: params.saltLength });
      assert.equal(verify(name, data, { key: other, ...options }, result), true);
      assert.equal(await promisify(verify)(name, data.subarray(1), { key: other, ...options }, result), false);
      assert.equal(verify(name, data, { key: own, ...options }, await promisify(sign)(name, data, { key: own, ...options })), true);
      if (!name) continue;
      const signature = createSign(name).update(text).sign(own.export({ format: 'pem', type: 'pkcs8' }), 'base64');
      assert.equal(createVerify(name).update(data).verify(other, signature, 'base64'), true);
      if (params.name === 'ECDSA') assert.equal(Buffer.from(signature, 'base64')[0], 0x30);
    }
  }
});

test('the salt of PSS has the length that is asked for', () => {
  const [own] = keysOf(vectorOf('RSA-PSS'));
  const key = (saltLength) => ({ key: own, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength });
  const verifies = (signed, ...lengths) => lengths.map((n) => verify('sha256', data, key(n), sign('sha256', data, key(signed))));
  assert.deepEqual(verifies(constants.RSA_PSS_SALTLEN_DIGEST, 32, 0, 20, undefined), [true, false, false, true]);
  assert.deepEqual(verifies(undefined, 95, 32), [true, false]);
  assert.deepEqual(verifies(0, 0, constants.RSA_PSS_SALTLEN_AUTO), [true, true]);
});

test('RSA-OAEP agrees with Node', () => {
  const vector = vectorOf('RSA-OAEP');
  const [key, other] = keysOf(vector);
  const { params, result } = vector.results[1];
  assert.equal(String(privateDecrypt({ key, oaepHash: 'sha256', oaepLabel: params.label }, result)), text);
  assert.equal(String(privateDecrypt(key, publicEncrypt(other, data))), text);
});

test('new pairs of keys work', async () => {
  const pem = (type) => ({ type, format: 'pem' });
  const rsa = generateKeyPairSync('rsa', { modulusLength: 1024, publicKeyEncoding: pem('spki'), privateKeyEncoding: pem('pkcs1') });
  assert.ok(verify('sha256', data, rsa.publicKey, sign('sha256', data, rsa.privateKey)));
  for (const args of [['ec', { namedCurve: 'secp384r1' }], ['x25519']]) {
    const [a, b] = [generateKeyPairSync(...args), await promisify(generateKeyPair)(...args)];
    assert.ok(!a.publicKey.equals(b.publicKey));
    assert.equal(hex(diffieHellman({ ...a, publicKey: b.publicKey })), hex(diffieHellman({ ...b, publicKey: a.publicKey })));
  }
  const results = await new Promise((resolve) => generateKeyPair('ed25519', (...all) => resolve(all)));
  assert.deepEqual(results.map((result) => result?.type), [undefined, 'public', 'private']);
});

test('random values fill their range, and nothing else', async () => {
  assert.equal(new Set(randomBytes(100_000).subarray(-10_000)).size, 256);
  assert.equal((await promisify(randomBytes)(3)).length, 3);
  const outside = (array) => [...array].map((n) => n === 0n);
  assert.deepEqual(outside(randomFillSync(new BigUint64Array(4), 1, 2)), [true, false, false, true]);
  assert.deepEqual(outside(await promisify(randomFill)(new BigUint64Array(2), 1)), [true, false]);
  assert.deepEqual([...new Set(Array.from({ length: 200 }, () => randomInt(-1, 2)))].sort(), [-1, 0, 1]);
  assert.equal(await promisify(randomInt)(1), 0);
  failsWith('ERR_OUT_OF_RANGE', () => randomInt(0));
  failsWith('ERR_OUT_OF_RANGE', () => randomBytes(-1));
  failsWith('ERR_OUT_OF_RANGE', () => randomFillSync(Buffer.alloc(2), 1, 2));
  assert.deepEqual([timingSafeEqual(data, Buffer.from(text)), timingSafeEqual(data, Buffer.alloc(data.length))], [true, false]);
  failsWith('ERR_CRYPTO_TIMING_SAFE_EQUAL_LENGTH', () => timingSafeEqual(data, data.subarray(1)));
});

test('private keys have a passphrase', () => {
  const passphrase = 'sesame';
  const secretOf = (options) => createPrivateKey({ passphrase, ...options }).export({ format: 'jwk' }).d;
  const d = 'GRnj8RgKCtqwZXR307NjMKwrcWlFDtH83TKqntXPpVM';
  const byNode = [
    `-----BEGIN ENCRYPTED PRIVATE KEY-----
MIHsMFcGCSqGSIb3DQEFDTBKMCkGCSqGSIb3DQEFDDAcBAjumtLtgNqkXQICCAAw
DAYIKoZIhvcNAgkFADAdBglghkgBZQMEAQIEEHDL3gLWefg7A0k54njHvA0EgZD7
6iJl2/gqDgFgKUon27gZQCjOaWQryJePuU/D5Gy8s6+W81hevw7+++38cJUNTkCe
sOz7bAVAwfE2hKGsGZyudZ/rJDZo9YQT8i+STM2lDxBD6ZY/RCQRCpn4HpyJGwq6
CNOht5oTPkR1214nz4NLb1j5nxA8dV/oYBN4h+PPw/Ynu1EzIK/4n8J0PHGEtVg=
-----END ENCRYPTED PRIVATE KEY-----
`,
    `-----BEGIN EC PRIVATE KEY-----
Proc-Type: 4,ENCRYPTED
DEK-Info: AES-256-CBC,DE6BB2C4D2DD21D328BDDC669E97EAE8

bowIFLL0rT73EUyFpbN7ktPZKfMnScjx+/J+q61rCOFSvpJmeDDoiZvpj9eWbOeQ
h6Lr0tkS7Vk0LULSeiFHCjChUiUXCZxR+BN8qMXtJ97O6+C+XW4V5cZzZfIeufAv
UWHns6KkuLjUFGn7auNg5bm0Kh/FvttMIogDMncYNoI=
-----END EC PRIVATE KEY-----
`,
  ];
  for (const key of byNode) {
    assert.deepEqual([secretOf({ key }), secretOf({ key: key.replaceAll('\n', '\r\n') })], [d, d]);
    assert.equal(createPublicKey({ key, passphrase: Buffer.from(passphrase) }).type, 'public');
    failsWith('ERR_OSSL_BAD_DECRYPT', () => secretOf({ key, passphrase: 'other' }));
    assert.throws(() => createPrivateKey(key));
  }
  const own = createPrivateKey({ key: byNode[0], passphrase });
  for (const [format, type] of [['pem', 'pkcs8'], ['der', 'pkcs8'], ['pem', 'sec1']])
    for (const cipher of ['aes-128-cbc', 'aes192', 'AES-256-CBC']) {
      const key = own.export({ format, type, cipher, passphrase });
      assert.equal(secretOf({ key, format, type }), d);
      assert.throws(() => createPrivateKey({ key, format, type }));
    }
  const options = { format: 'der', type: 'sec1', cipher: 'aes-128-cbc', passphrase };
  failsWith('ERR_CRYPTO_INCOMPATIBLE_KEY_OPTIONS', () => own.export(options));
  assert.throws(() => own.export({ ...options, format: 'pem', passphrase: undefined }), /passphrase/);
  failsWith('ERR_INVALID_ARG_VALUE', () => own.export({ format: 'pem', type: 'pkcs8', passphrase }));
  failsWith('ERR_CRYPTO_INCOMPATIBLE_KEY_OPTIONS', () => own.export({ format: 'jwk', passphrase }));
  assert.ok(own.export({ format: 'pem', type: 'pkcs8', cipher: null }).startsWith('-----BEGIN PRIVATE'));
  assert.equal(secretOf({ key: hex(byNode[0]), passphrase: hex(passphrase), encoding: 'hex' }), d);
  const der = own.export({ ...options, type: 'pkcs8' });
  for (let size = 0; size < der.length; size++) assert.throws(() => secretOf({ key: der.subarray(0, size), format: 'der', type: 'pkcs8' }));
});

// In Node, these errors turn up again in later calls, so this test is its last.
test('scrypt checks its parameters', () => {
  failsWith('ERR_CRYPTO_INVALID_SCRYPT_PARAMS', () => scryptSync('a', 'b', 8, { N: 3 }));
  failsWith('ERR_CRYPTO_INVALID_SCRYPT_PARAMS', () => scryptSync('a', 'b', 8, { N: 32768 }));
});

test('only here: what is absent says so', () => {
  assert.throws(() => nodeCrypto.createDiffieHellman(512), /node:crypto has no createDiffieHellman/);
  assert.throws(() => new nodeCrypto.X509Certificate(''), /node:crypto has no X509Certificate/);
  assert.throws(() => generateKeyPairSync('ec', { namedCurve: 'secp256k1' }), /has no curve secp256k1/);
  const [own] = keysOf(vectorOf('Ed25519'));
  assert.throws(() => own.export({ format: 'pem', type: 'pkcs8', cipher: 'des3', passphrase: 'a' }), /encrypted with des3/);
  assert.throws(() => createHash('shake128', { outputLength: 2 ** 20 + 1 }).digest(), /must be from 0 to 1048576/);
  assert.throws(() => createPrivateKey(own.export({ format: 'pem', type: 'pkcs8' }).replaceAll('\n', '\\n')), /line breaks/);
  assert.throws(() => scryptSync('a', 'b', 8, { N: 1 << 20, maxmem: 2 ** 31 }), /RangeError.*1024 MiB.*--memory/);
});
