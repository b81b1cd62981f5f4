import { host } from '../core/host';
import type { Buffer } from './buffer';
import { nodeError } from './errors';
import { noBytes } from '../crypto/algorithm';
import type { Bytes } from '../crypto/host';
import { input, integer, output, string } from './crypto_args';
import { secretBytes } from './crypto_keys';
import { Updatable } from './crypto_updatable';

/** The host's names of the hashes, by those of Node. */
const hashes = new Map([
  ['md5', 'MD5'],
  ['sha1', 'SHA-1'],
  ['sha224', 'SHA-224'],
  ['sha256', 'SHA-256'],
  ['sha3-224', 'SHA3-224'],
  ['sha3-256', 'SHA3-256'],
  ['sha3-384', 'SHA3-384'],
  ['sha3-512', 'SHA3-512'],
  ['sha384', 'SHA-384'],
  ['sha512', 'SHA-512'],
  ['sha512-224', 'SHA-512/224'],
  ['sha512-256', 'SHA-512/256'],
]);

export function getHashes(): string[] {
  return [...hashes.keys(), 'shake128', 'shake256'];
}

/** Also knows OpenSSL's other spellings, such as RSA-SHA256. */
export function hashNamed(name: unknown): string {
  const found =
    hashes.get(string('algorithm', name)) ??
    hashes.get(
      (name as string)
        .toLowerCase()
        .replace(/^rsa-|withrsaencryption$/, '')
        .replace(/^sha2?-/, 'sha')
        .replace('/', '-'),
    );
  if (found) return found;
  const known = [...hashes.keys()].join(', ');
  throw nodeError(TypeError, 'ERR_CRYPTO_INVALID_DIGEST', `Invalid digest: ${name}. Use one of ${known}`);
}

/** A hash, or an HMAC, of the data so far. */
export class Summing {
  readonly hash: string;
  readonly #key: Bytes | undefined;
  #state: Bytes | undefined;

  constructor(hash: string, key?: Bytes) {
    this.hash = hash;
    this.#key = key;
  }

  add(data: Bytes): void {
    this.#state = host.cryptoHashUpdate(this.hash, data, this.#key, this.#state);
  }

  sum(): Bytes {
    return host.cryptoDigest(this.hash, noBytes, this.#key, this.#state);
  }

  copy(): Summing {
    const copy = new Summing(this.hash, this.#key);
    copy.#state = this.#state;
    return copy;
  }
}

type HashOptions = { outputLength?: number };

/** SHAKE, whose result can have any length. It serves neither for HMACs nor for signatures. */
class Shaking {
  readonly #length: number;

  constructor(
    private readonly hash: string,
    options: HashOptions | undefined,
    private state?: Bytes,
  ) {
    this.#length = integer('options.outputLength', options?.outputLength ?? (hash === 'SHAKE128' ? 16 : 32), 0);
  }

  add(data: Bytes): void {
    this.state = host.cryptoShake(this.hash, data, this.state);
  }

  sum(): Bytes {
    return host.cryptoShake(this.hash, noBytes, this.state, this.#length);
  }

  copy(options?: HashOptions): Shaking {
    return new Shaking(this.hash, options, this.state);
  }
}

function shaking(algorithm: unknown, options?: HashOptions): Shaking | undefined {
  const name = string('algorithm', algorithm).toUpperCase().replace('-', '');
  return name === 'SHAKE128' || name === 'SHAKE256' ? new Shaking(name, options) : undefined;
}

function open<T>(summing: T | undefined): T {
  if (summing) return summing;
  throw nodeError(Error, 'ERR_CRYPTO_HASH_FINALIZED', 'Digest already called');
}

export class Hash extends Updatable {
  #summing: Summing | Shaking | undefined;

  constructor(algorithm: unknown, options?: HashOptions) {
    super();
    const isCopy = algorithm instanceof Summing || algorithm instanceof Shaking;
    this.#summing = isCopy ? algorithm : (shaking(algorithm, options) ?? new Summing(hashNamed(algorithm)));
  }

  update(data: unknown, encoding?: string): this {
    open(this.#summing).add(input('data', data, encoding));
    return this;
  }

  digest(encoding?: string): Buffer | string {
    const sum = open(this.#summing).sum();
    this.#summing = undefined;
    return output(sum, encoding);
  }

  override _last(): Bytes | undefined {
    return this.#summing?.sum();
  }

  copy(options?: HashOptions): Hash {
    return new Hash(open(this.#summing).copy(options));
  }
}

export class Hmac extends Updatable {
  #summing: Summing | undefined;

  constructor(algorithm: unknown, key: unknown, options?: { encoding?: string }) {
    super();
    this.#summing = new Summing(hashNamed(algorithm), secretBytes(key, options?.encoding));
  }

  update(data: unknown, encoding?: string): this {
    open(this.#summing).add(input('data', data, encoding));
    return this;
  }

  digest(encoding?: string): Buffer | string {
    const sum = this.#summing?.sum() ?? noBytes;
    this.#summing = undefined;
    return output(sum, encoding);
  }

  override _last(): Buffer | string {
    return this.digest();
  }
}

export function hash(
  algorithm: unknown,
  data: unknown,
  options: string | (HashOptions & { outputEncoding?: string }) = 'hex',
): Buffer | string {
  const encoding = typeof options === 'string' ? options : (options.outputEncoding ?? 'hex');
  const shake = shaking(algorithm, options as HashOptions);
  shake?.add(input('input', data));
  return output(shake?.sum() ?? host.cryptoDigest(hashNamed(algorithm), input('input', data)), encoding);
}
