// KeyObject, and the many ways in which the functions of node:crypto take keys.

import { matchesIn } from '../core/lastmatch';
import { host } from '../core/host';
import { isBufferSource } from '../core/idl';
import { type Buffer, wrap } from './buffer';
import { decode, encode } from './encodings';
import { invalidType, nodeError } from './errors';
import type { Bytes, Described, KeyFormat } from '../crypto/host';
import { type Jwk, jsonOf, jwkOf, secretJwk } from '../crypto/jwk';
import { CryptoKey, keyOf } from '../crypto/key';
import { importKey } from '../crypto/subtle';
import { input } from './crypto_args';
import { badPassphrase, isSealedPKCS8, openPEM, openPKCS8, sealPEM, sealPKCS8 } from './crypto_passphrase';

type State = { type: 'secret'; secret: Bytes } | { type: 'public' | 'private'; pair: Described };

/** OpenSSL's names of the curves. */
export const curveNames: Record<string, string> = { 'P-256': 'prime256v1', 'P-384': 'secp384r1', 'P-521': 'secp521r1' };

/** The labels of PEM. */
const labels: Record<KeyFormat, string> = {
  spki: 'PUBLIC KEY',
  pkcs8: 'PRIVATE KEY',
  'pkcs1-public': 'RSA PUBLIC KEY',
  'pkcs1-private': 'RSA PRIVATE KEY',
  sec1: 'EC PRIVATE KEY',
  certificate: 'CERTIFICATE',
};

export interface KeyOptions {
  key?: unknown;
  format?: string;
  type?: string;
  encoding?: string;
  cipher?: string;
  passphrase?: unknown;
}

const invalidOption = (name: string, value: unknown, advice: string): Error =>
  nodeError(TypeError, 'ERR_INVALID_ARG_VALUE', `The option ${name} is ${value}: use ${advice}`);

const created = Symbol('created');

/** Returns the state of a KeyObject or a CryptoKey. */
let stateOf: (key: unknown) => State | undefined;

export class KeyObject {
  readonly #state: State;

  static {
    stateOf = (key) => {
      if (key instanceof KeyObject) return key.#state;
      if (!(key instanceof CryptoKey)) return undefined;
      const { type, data } = keyOf(key);
      return type === 'secret'
        ? { type, secret: data }
        : { type, pair: host.cryptoImport(type === 'public' ? 'spki' : 'pkcs8', data) };
    };
    Object.defineProperty(KeyObject.prototype, Symbol.toStringTag, { value: 'KeyObject', configurable: true });
  }

  constructor(token: typeof created, state: State) {
    if (token !== created) throw new TypeError('use createSecretKey, createPublicKey or createPrivateKey to get a KeyObject');
    this.#state = state;
  }

  static from(key: unknown): KeyObject {
    if (!(key instanceof CryptoKey)) throw invalidType('key', 'a CryptoKey', key);
    return keyObject(stateOf(key)!);
  }

  get type(): string {
    return this.#state.type;
  }

  get symmetricKeySize(): number | undefined {
    return this.#state.type === 'secret' ? this.#state.secret.length : undefined;
  }

  get asymmetricKeyType(): string | undefined {
    if (this.#state.type === 'secret') return undefined;
    const [kind] = this.#state.pair;
    return kind in curveNames ? 'ec' : kind.toLowerCase();
  }

  get asymmetricKeyDetails(): object | undefined {
    if (this.#state.type === 'secret') return undefined;
    const [kind, , , modulusLength, exponent] = this.#state.pair;
    if (exponent) return { modulusLength, publicExponent: BigInt(exponent) };
    return kind in curveNames ? { namedCurve: curveNames[kind] } : {};
  }

  equals(other: unknown): boolean {
    if (!(other instanceof KeyObject)) throw invalidType('otherKeyObject', 'a KeyObject', other);
    return this.type === other.type && host.cryptoEqual(encoded(this.#state)[1], encoded(other.#state)[1]);
  }

  export(options: KeyOptions = {}): Buffer | string | Jwk {
    const state = this.#state;
    const { format, type, cipher, passphrase } = options;
    if (state.type === 'secret') {
      if (format === 'jwk') return secretJwk(state.secret);
      if (format !== undefined && format !== 'buffer') throw invalidOption('format', format, 'buffer or jwk');
      return wrap(new Uint8Array(state.secret));
    }
    const isSealed = (cipher ?? passphrase) != null && state.type === 'private';
    if (isSealed && (format === 'jwk' || (format === 'der' && type !== 'pkcs8')))
      throw nodeError(Error, 'ERR_CRYPTO_INCOMPATIBLE_KEY_OPTIONS', 'only pem, and der with pkcs8, can have a passphrase');
    if (isSealed && !cipher) throw invalidOption('cipher', cipher, 'aes-256-cbc with a passphrase');
    const [own, der] = encoded(state) as [KeyFormat, Bytes];
    if (format === 'jwk') return host.cryptoExportJWK(own, der);
    if (format !== 'pem' && format !== 'der') throw invalidOption('format', format, 'pem, der or jwk');
    if (type !== own && type !== 'pkcs1' && type !== 'sec1') throw invalidOption('type', type, own);
    let [headers, result] = ['', type === own ? der.slice() : host.cryptoExport(own, der, type as 'pkcs1' | 'sec1')];
    let label = labels[type === 'pkcs1' ? (`pkcs1-${state.type}` as const) : (type as KeyFormat)];
    if (isSealed && type === own) [label, result] = [`ENCRYPTED ${label}`, sealPKCS8(result, cipher!, passphrase)];
    else if (isSealed) [headers, result] = sealPEM(result, cipher!, passphrase);
    if (format === 'der') return wrap(result);
    return `-----BEGIN ${label}-----\n${headers}${result.toBase64().replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`;
  }

  toCryptoKey(algorithm: unknown, extractable: unknown, usages: unknown): CryptoKey {
    return importKey(...encoded(this.#state), algorithm, extractable, usages);
  }
}

export function keyObject(state: State): KeyObject {
  return new KeyObject(created, state);
}

function encoded(state: State): ['raw' | 'spki' | 'pkcs8', Bytes] {
  if (state.type === 'secret') return ['raw', state.secret];
  return state.type === 'public' ? ['spki', state.pair[1]] : ['pkcs8', state.pair[2]!];
}

function wrongType(type: string, wanted: string): Error {
  return nodeError(TypeError, 'ERR_CRYPTO_INVALID_KEY_OBJECT_TYPE', `Invalid key object type ${type}, expected ${wanted}.`);
}

/** Returns a secret key as bytes that the script can't change. */
export function secretBytes(key: unknown, encoding?: string): Bytes {
  if (typeof key === 'string') return encode(key, encoding);
  const state = stateOf(key);
  if (!state) return new Uint8Array(input('key', key));
  if (state.type !== 'secret') throw wrongType(state.type, 'secret');
  return state.secret;
}

/** One wrong passphrase in 256 gives a valid padding. */
function importOpened(format: KeyFormat, der: Bytes): Described {
  if (der[0] !== 0x30) throw badPassphrase();
  return host.cryptoImport(format, der);
}

/** Returns the first key of a text that has the type, or from which a key of that type follows. */
function readPEM(text: string, type: 'public' | 'private', passphrase: unknown): Described {
  for (const [, label, body] of matchesIn(text, /-----BEGIN ([A-Z ]+)-----(.*?)-----END \1-----/gs)) {
    const format = (Object.keys(labels) as KeyFormat[]).find((name) =>
      [labels[name], `ENCRYPTED ${labels[name]}`].includes(label!),
    );
    if (!format || (type === 'private' && !label!.includes('PRIVATE'))) continue;
    if (body!.includes('\\n'))
      throw nodeError(Error, 'ERR_OSSL_UNSUPPORTED', 'the key has \\n in place of line breaks: replace them');
    const [[, cipher, iv, content] = []] = matchesIn(body!, /DEK-Info: *([\w-]+),(\w+)(.*)/gs);
    if (cipher) return importOpened(format, openPEM(encode(content!, 'base64'), cipher, encode(iv!, 'hex'), passphrase));
    return importDER(format, encode(body!, 'base64'), passphrase);
  }
  throw nodeError(
    Error,
    'ERR_OSSL_UNSUPPORTED',
    `the text has no ${type} key in PEM, such as -----BEGIN ${type.toUpperCase()} KEY-----`,
  );
}

function importDER(format: KeyFormat, der: Bytes, passphrase: unknown): Described {
  const isSealed = format === 'pkcs8' && isSealedPKCS8(der);
  return isSealed ? importOpened(format, openPKCS8(der, passphrase)) : host.cryptoImport(format, der);
}

function readDER(der: Bytes, given: string | undefined, type: 'public' | 'private', passphrase: unknown): Described {
  if (given === 'spki' || given === 'pkcs8' || given === 'sec1') return importDER(given, der, passphrase);
  if (given !== 'pkcs1') throw invalidOption('type', given, 'spki, pkcs8, pkcs1 or sec1');
  // A private key begins with its version, a number of one byte, and a public key with its modulus.
  return host.cryptoImport(type === 'private' || (der[4] === 2 && der[5] === 1) ? 'pkcs1-private' : 'pkcs1-public', der);
}

/** Returns what is passed with a key, such as its padding. */
export function optionsOf<T>(key: unknown): Partial<T> & KeyOptions {
  const isKey =
    typeof key !== 'object' || key === null || key instanceof KeyObject || key instanceof CryptoKey || isBufferSource(key);
  return (isKey ? { key } : key) as Partial<T> & KeyOptions;
}

/** Reads a key in any form. A private key will do as a public one. */
export function pairOf(given: unknown, type: 'public' | 'private'): Described {
  const { key, format = 'pem', type: structure, encoding, passphrase: phrase } = optionsOf(given);
  const passphrase = typeof phrase === 'string' ? input('passphrase', phrase, encoding) : phrase;
  const state = stateOf(key);
  if (state) {
    if (state.type === 'private' || state.type === type) return state.pair;
    throw wrongType(state.type, type === 'public' ? 'private or public' : type);
  }
  let pair: Described;
  if (format === 'jwk') pair = host.cryptoImportJWK(jsonOf(jwkOf(key)));
  else if (format === 'der') pair = readDER(input('key', key, encoding), structure, type, passphrase);
  else if (format === 'pem')
    pair = readPEM(typeof key === 'string' && !encoding ? key : decode(input('key', key, encoding)), type, passphrase);
  else throw invalidOption('format', format, 'pem, der or jwk');
  if (type === 'private' && !pair[2]) throw wrongType('public', type);
  return pair;
}

export function createSecretKey(key: unknown, encoding?: string): KeyObject {
  return keyObject({ type: 'secret', secret: new Uint8Array(input('key', key, encoding)) });
}

export function createPublicKey(key: unknown): KeyObject {
  return keyObject({ type: 'public', pair: pairOf(key, 'public') });
}

export function createPrivateKey(key: unknown): KeyObject {
  return keyObject({ type: 'private', pair: pairOf(key, 'private') });
}
