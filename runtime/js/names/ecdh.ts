// The class ECDH of node:crypto, whose keys are bare points and numbers.

import { host } from '../core/host';
import type { Bytes, Described } from '../crypto/host';
import type { Buffer } from '../node/buffer';
import { withoutNew } from '../node/callable';
import { input, output } from '../node/crypto_args';
import { curveNamed } from '../node/crypto_generate';
import { encode } from '../node/encodings';
import { nodeError } from '../node/errors';

/** The size of a number in bytes, and the curve's identifier in DER. */
const curves: Record<string, [size: number, oid: string]> = {
  'P-256': [32, '06082a8648ce3d030107'],
  'P-384': [48, '06052b81040022'],
  'P-521': [66, '06052b81040023'],
};

const significant = (number: Bytes): Bytes => number.slice(Math.max(0, number.findIndex(Boolean)));

/** Returns a value of DER with fewer than 128 bytes. */
const tagged = (tag: number, ...content: number[]): number[] => [tag, content.length, ...content];

function readPrivate(curve: string, key: Bytes): Described {
  const [[size, oid], digits] = [curves[curve], significant(key)];
  try {
    const padded = new Uint8Array(size);
    padded.set(digits, size - digits.length);
    const sec1 = tagged(0x30, ...tagged(2, 1), ...tagged(4, ...padded), ...tagged(0xa0, ...encode(oid, 'hex')));
    return host.cryptoImport('sec1', Uint8Array.from(sec1));
  } catch (cause) {
    throw Object.assign(nodeError(RangeError, 'ERR_CRYPTO_INVALID_KEYTYPE', `the private key is not valid for ${curve}`), {
      cause,
    });
  }
}

function readPublic(curve: string, key: Bytes): Described {
  const point = new Uint8Array(key);
  if (point[0] === 6 + (point.at(-1)! & 1)) point[0] = 4; // the hybrid format
  try {
    return host.cryptoImportPoint(curve, point);
  } catch (error) {
    throw nodeError(Error, 'ERR_CRYPTO_ECDH_INVALID_PUBLIC_KEY', (error as Error).message);
  }
}

function pointOf([, spki]: Described, format = 'uncompressed'): Bytes {
  const point = host.cryptoExport('spki', spki, 'raw');
  const odd = point.at(-1)! & 1;
  if (format === 'uncompressed') return point;
  if (format === 'hybrid') return point.with(0, 6 + odd);
  if (format === 'compressed') return point.slice(0, (point.length + 1) / 2).with(0, 2 + odd);
  throw nodeError(TypeError, 'ERR_CRYPTO_ECDH_INVALID_FORMAT', `Invalid ECDH format: ${format}`);
}

class ECDH {
  readonly #curve: string;
  #pair: Described | undefined;

  constructor(curve: unknown) {
    this.#curve = curveNamed(curve);
  }

  static convertKey(key: unknown, curve: unknown, from?: string, to?: string, format?: string): Buffer | string {
    return output(pointOf(readPublic(curveNamed(curve), input('key', key, from)), format), to);
  }

  generateKeys(encoding?: string, format?: string): Buffer | string {
    this.#pair = host.cryptoGenerateCurve(this.#curve);
    return this.getPublicKey(encoding, format);
  }

  setPrivateKey(key: unknown, encoding?: string): this {
    this.#pair = readPrivate(this.#curve, input('key', key, encoding));
    return this;
  }

  getPublicKey(encoding?: string, format?: string): Buffer | string {
    return output(pointOf(this.#keys(), format), encoding);
  }

  getPrivateKey(encoding?: string): Buffer | string {
    return output(significant(encode(host.cryptoExportJWK('pkcs8', this.#keys()[2]!).d, 'base64url')), encoding);
  }

  computeSecret(key: unknown, from?: string, to?: string): Buffer | string {
    return output(host.cryptoAgree(this.#keys()[2]!, readPublic(this.#curve, input('key', key, from))[1]), to);
  }

  #keys(): Described {
    if (this.#pair) return this.#pair;
    throw nodeError(Error, 'ERR_CRYPTO_OPERATION_FAILED', 'this ECDH has no keys: call generateKeys or setPrivateKey first');
  }
}

export default { ECDH: withoutNew(ECDH), createECDH: (curve: unknown) => new ECDH(curve) };
