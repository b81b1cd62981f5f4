// The module node:crypto. The table in script/modules.go lists its names.

import { host } from '../core/host';
import { crypto } from '../crypto';
import { absent } from './crypto_args';
import { Cipheriv, Decipheriv, getCiphers } from './crypto_cipher';
import { derivations } from './crypto_derive';
import { generateKey, generateKeyPair, generateKeyPairSync, generateKeySync } from './crypto_generate';
import { getHashes, Hash, Hmac, hash } from './crypto_hash';
import { createPrivateKey, createPublicKey, createSecretKey, curveNames, KeyObject } from './crypto_keys';
import { constants, diffieHellman, privateDecrypt, publicEncrypt, Sign, sign, Verify, verify } from './crypto_pairs';
import { randomBytes, randomFill, randomFillSync, randomInt, timingSafeEqual } from './crypto_random';

function creator<Args extends unknown[], T>(type: new (...args: Args) => T): (...args: Args) => T {
  return (...args) => new type(...args);
}

const exported: Record<string, unknown> = {
  webcrypto: crypto,
  subtle: crypto.subtle,
  constants,
  getCiphers,
  getCurves: () => Object.values(curveNames),
  getFips: () => 0,
  getHashes,

  getRandomValues: (array: unknown) => crypto.getRandomValues(array),
  randomBytes,
  pseudoRandomBytes: randomBytes,
  randomFill,
  randomFillSync,
  randomInt,
  randomUUID: () => host.cryptoUUID(),
  timingSafeEqual,

  Hash,
  Hmac,
  createHash: creator(Hash),
  createHmac: creator(Hmac),
  hash,
  ...derivations,

  Cipheriv,
  Decipheriv,
  createCipheriv: creator(Cipheriv),
  createDecipheriv: creator(Decipheriv),

  KeyObject,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  generateKey,
  generateKeySync,
  generateKeyPair,
  generateKeyPairSync,

  Sign,
  Verify,
  createSign: creator(Sign),
  createVerify: creator(Verify),
  sign,
  verify,
  publicEncrypt,
  privateDecrypt,
  diffieHellman,
};

// Libraries import these without calling them, so they exist, and throw. They are not arrow
// functions, which new would reject with another error.
const missing = `Certificate DiffieHellman DiffieHellmanGroup ECDH X509Certificate argon2 argon2Sync checkPrime checkPrimeSync
createDiffieHellman createDiffieHellmanGroup createECDH decapsulate encapsulate generatePrime generatePrimeSync getCipherInfo
getDiffieHellman privateEncrypt publicDecrypt secureHeapUsed setEngine setFips`;
for (const name of missing.match(/\S+/g)!) {
  exported[name] = function unavailable(): never {
    throw absent(name);
  };
}

export default exported;
