// Private keys with a passphrase, in the two forms that OpenSSL writes: PKCS #8 with PBES2, and PEM with DEK-Info.

import { host } from '../core/host';
import type { Bytes } from '../crypto/host';
import { absent, input, joined } from './crypto_args';
import { nodeError } from './errors';

// The OIDs are in hex.
const [pbes2, pbkdf2] = ['2a864886f70d01050d', '2a864886f70d01050c'];
const hashes: Record<string, string> = {
  '2a864886f70d0207': 'SHA-1',
  '2a864886f70d0209': 'SHA-256',
  '2a864886f70d020a': 'SHA-384',
  '2a864886f70d020b': 'SHA-512',
};
const ciphers = [
  { name: 'aes-128-cbc', size: 16, oid: '608648016503040102' },
  { name: 'aes-192-cbc', size: 24, oid: '608648016503040116' },
  { name: 'aes-256-cbc', size: 32, oid: '60864801650304012a' },
];

/** Takes a name or an OID. */
function cipherOf(given = ''): (typeof ciphers)[number] {
  const wanted = given.toLowerCase().replace(/^aes(\d+)$/, 'aes-$1-cbc');
  const found = ciphers.find(({ name, oid }) => name === wanted || oid === wanted);
  if (!found) throw absent(`keys that are encrypted with ${given}`, 'use aes-256-cbc');
  return found;
}

function passphraseOf(given: unknown): Bytes {
  if (given === undefined) throw nodeError(TypeError, 'ERR_MISSING_PASSPHRASE', 'an encrypted key needs the option passphrase');
  return input('passphrase', given);
}

export const badPassphrase = (): Error =>
  nodeError(Error, 'ERR_OSSL_BAD_DECRYPT', 'bad decrypt: the passphrase is wrong, or the key is damaged');

function random(size: number): Bytes {
  const bytes = new Uint8Array(size);
  host.cryptoRandom(bytes);
  return bytes;
}

function encrypt(key: Bytes, iv: Bytes, plain: Bytes): Bytes {
  const padding = 16 - (plain.length % 16);
  const data = joined([plain, new Uint8Array(padding).fill(padding)]);
  host.cryptoCBC(key, iv, data, true);
  return data;
}

function decrypt(key: Bytes, iv: Bytes, encrypted: Bytes): Bytes {
  if (iv.length !== 16 || encrypted.length % 16 !== 0) throw badPassphrase();
  const data = new Uint8Array(encrypted);
  host.cryptoCBC(key, iv, data, false);
  const padding = data.at(-1) ?? 0;
  if (padding < 1 || padding > 16 || data.subarray(-padding).some((byte) => byte !== padding)) throw badPassphrase();
  return data.subarray(0, -padding);
}

/** OpenSSL's EVP_BytesToKey. */
function keyOfPEM(passphrase: unknown, iv: Bytes, size: number): Bytes {
  const secret = joined([passphraseOf(passphrase), iv.subarray(0, 8)]);
  const first = host.cryptoDigest('MD5', secret);
  return joined([first, host.cryptoDigest('MD5', joined([first, secret]))]).subarray(0, size);
}

/** Returns the headers and the content for PEM. */
export function sealPEM(der: Bytes, cipher: string, passphrase: unknown): [headers: string, content: Bytes] {
  const [{ name, size }, iv] = [cipherOf(cipher), random(16)];
  const headers = `Proc-Type: 4,ENCRYPTED\nDEK-Info: ${`${name},${iv.toHex()}`.toUpperCase()}\n\n`;
  return [headers, encrypt(keyOfPEM(passphrase, iv, size), iv, der)];
}

export function openPEM(content: Bytes, cipher: string, iv: Bytes, passphrase: unknown): Bytes {
  return decrypt(keyOfPEM(passphrase, iv, cipherOf(cipher).size), iv, content);
}

/** Returns a value of DER, which has less than 64 KiB. */
function value(tag: number, ...parts: Bytes[]): Bytes {
  const content = joined(parts);
  const size = content.length;
  const length = size < 128 ? [size] : size < 256 ? [0x81, size] : [0x82, size >> 8, size & 255];
  return joined([Uint8Array.of(tag, ...length), content]);
}

const sequence = (...parts: Bytes[]): Bytes => value(0x30, ...parts);
const octets = (content: Bytes): Bytes => value(4, content);
const algorithm = (oid: string, parameters: Bytes): Bytes => sequence(value(6, Uint8Array.fromHex(oid)), parameters);
const numberOf = (bytes: Bytes): number => bytes.reduce((sum, byte) => sum * 256 + byte, 0);

/** Returns the contents of consecutive values of DER. */
function valuesOf(der: Bytes = new Uint8Array()): Bytes[] {
  const all: Bytes[] = [];
  for (let at = 0; at + 1 < der.length; ) {
    const first = der[at + 1];
    const start = at + 2 + (first < 128 ? 0 : first - 128);
    at = start + (first < 128 ? first : numberOf(der.subarray(at + 2, start)));
    all.push(der.subarray(start, at));
  }
  return all;
}

/** Uses OpenSSL's defaults. */
export function sealPKCS8(der: Bytes, cipher: string, passphrase: unknown): Bytes {
  const [{ size, oid }, salt, iv] = [cipherOf(cipher), random(16), random(16)];
  const key = host.cryptoPBKDF2('SHA-256', passphraseOf(passphrase), salt, 2048, size);
  const derivation = sequence(octets(salt), value(2, Uint8Array.of(2048 >> 8, 0)), algorithm('2a864886f70d0209', value(5)));
  const scheme = algorithm(pbes2, sequence(algorithm(pbkdf2, derivation), algorithm(oid, octets(iv))));
  return sequence(scheme, octets(encrypt(key, iv, der)));
}

/** Only an encrypted key begins with an algorithm of PKCS #5 or #12. */
export const isSealedPKCS8 = (der: Bytes): boolean =>
  ['2a864886f70d0105', '2a864886f70d010c'].includes(valuesOf(valuesOf(der)[0])[0]?.subarray(2, 10).toHex());

export function openPKCS8(der: Bytes, passphrase: unknown): Bytes {
  const [scheme, data] = valuesOf(valuesOf(der)[0]);
  const [kind, parameters] = valuesOf(scheme);
  const [derivation, encryption] = valuesOf(parameters).map((part) => valuesOf(part));
  if (kind?.toHex() !== pbes2 || derivation?.[0]?.toHex() !== pbkdf2)
    throw absent('keys that are encrypted without PBKDF2', 'convert the key with `openssl pkcs8 -topk8`');
  const [salt, iterations, ...optional] = valuesOf(derivation[1]);
  const named = optional.find((part) => part[0] === 6); // the other one is the size of the key
  const hash = named ? hashes[valuesOf(named)[0].toHex()] : 'SHA-1';
  if (!data || !iterations || !hash || !encryption?.[1]) throw badPassphrase();
  const { size } = cipherOf(encryption[0].toHex());
  return decrypt(host.cryptoPBKDF2(hash, passphraseOf(passphrase), salt, numberOf(iterations), size), encryption[1], data);
}
