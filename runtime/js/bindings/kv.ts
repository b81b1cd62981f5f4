// KV, over a bucket of keys.

import { host } from '../core/host';
import { utf8DecodeWithoutBOM } from '../encoding';
import { streamOf, type Upload, withUpload } from '../http';
import { redeem, type Ticketed, withResult } from './overlap';
import { storable } from './values';

declare module '../core/host' {
  interface Host {
    kvGet(bucket: string, key: string, method: string): Ticketed<Found>;
    kvPut(
      bucket: string,
      key: string,
      value: Upload,
      metadata?: string,
      expiration?: number,
    ): Ticketed<Promise<void> | undefined>;
    kvDelete(bucket: string, key: string): Ticketed<undefined>;
    kvList(bucket: string, prefix: string, cursor: string, limit: number): Ticketed<object>;
  }
}

type Found = [value: Uint8Array, metadata: string] | undefined;
type GetOptions = string | { type?: string; cacheTtl?: number } | null;

interface PutOptions {
  expiration?: number;
  expirationTtl?: number;
  metadata?: unknown;
}

interface Entry {
  value: unknown;
  metadata: unknown;
}

const maxBulk = 100;
const maxList = 1000;
const leastTtl = 60;
const leastCacheTtl = 30;

function refusal(method: string, text: string): Error {
  return new Error(`KV ${method} failed: 400 ${text}`);
}

function keyOf(key: unknown): string {
  const name = `${key}`;
  if (name === '') throw new TypeError('Key name cannot be empty.');
  if (name === '.' || name === '..') throw new TypeError(`"${name}" is not allowed as a key name.`);
  return name;
}

/** Returns the type of the value. Each read sees all earlier writes, so cacheTtl has no effect. */
function typeOf(method: string, options: GetOptions | undefined): string {
  if (typeof options === 'string') return options;
  const ttl = options?.cacheTtl;
  if (ttl !== undefined && !(ttl >= leastCacheTtl)) {
    throw refusal(method, `Invalid cache_ttl of ${ttl}. Cache TTL must be at least ${leastCacheTtl}.`);
  }
  return options?.type ?? 'text';
}

function convert(bytes: Uint8Array, type: string): unknown {
  switch (type) {
    case 'text':
      return utf8DecodeWithoutBOM(bytes);
    case 'json':
      return JSON.parse(utf8DecodeWithoutBOM(bytes));
    case 'arrayBuffer':
      return bytes.buffer;
    case 'stream':
      return streamOf(bytes);
  }
  throw new TypeError('Unknown response type. Possible types are "text", "arrayBuffer", "json", and "stream".');
}

function contentOf(found: Found, type: string): unknown {
  return found ? convert(found[0], type) : null;
}

function entryOf(found: Found, type: string): Entry | null {
  return found ? { value: convert(found[0], type), metadata: found[1] === '' ? null : JSON.parse(found[1]) } : null;
}

/** Returns when a value expires, in Unix seconds. */
function expirationOf({ expiration, expirationTtl }: PutOptions): number | undefined {
  const now = Math.floor(Date.now() / 1000);
  if (expirationTtl !== undefined) {
    const ttl = Math.trunc(expirationTtl) || 0;
    if (ttl >= leastTtl) return now + ttl;
    const advice = ttl > 0 ? `Expiration TTL must be at least ${leastTtl}.` : 'Please specify integer greater than 0.';
    throw refusal('PUT', `Invalid expiration_ttl of ${ttl}. ${advice}`);
  }
  if (expiration === undefined) return undefined;
  const at = Math.trunc(expiration) || 0;
  if (at >= now + leastTtl) return at;
  const advice =
    at > now
      ? `Expiration times must be at least ${leastTtl} seconds in the future.`
      : 'Please specify integer greater than the current number of seconds since the UNIX epoch.';
  throw refusal('PUT', `Invalid expiration of ${at}. ${advice}`);
}

export class KvNamespace {
  readonly #bucket: string;

  constructor(bucket: string) {
    this.#bucket = bucket;
  }

  async #readAll(keys: unknown[], options: GetOptions | undefined, pick: typeof contentOf): Promise<Map<string, unknown>> {
    const method = 'GET_BULK';
    const type = typeOf(method, options);
    if (type !== 'text' && type !== 'json') throw refusal(method, `"${type}" is not a valid type. Use "json" or "text"`);
    if (keys.length > maxBulk) throw refusal(method, `You can request a maximum of ${maxBulk} keys`);
    if (keys.length === 0) throw refusal(method, 'You must request a minimum of 1 key');
    const parse = (found: Found): unknown => {
      try {
        return pick(found, type);
      } catch (error) {
        if (!(error instanceof SyntaxError)) throw error;
        throw refusal(method, 'At least one of the requested keys corresponds to a non-json value');
      }
    };
    const names = keys.map(keyOf);
    const values = await Promise.all(names.map(async (name) => withResult(host.kvGet(this.#bucket, name, method), parse)));
    return new Map(names.map((name, n) => [name, values[n]]));
  }

  async get(key: unknown, options?: GetOptions): Promise<unknown> {
    if (Array.isArray(key)) return this.#readAll(key, options, contentOf);
    const name = keyOf(key);
    const type = typeOf('GET', options);
    return withResult(host.kvGet(this.#bucket, name, 'GET'), contentOf, type);
  }

  async getWithMetadata(key: unknown, options?: GetOptions): Promise<unknown> {
    if (Array.isArray(key)) return this.#readAll(key, options, entryOf);
    const name = keyOf(key);
    const type = typeOf('GET', options);
    return withResult(host.kvGet(this.#bucket, name, 'GET'), (found) => ({
      value: null,
      metadata: null,
      ...entryOf(found, type),
      cacheStatus: null,
    }));
  }

  async put(key: unknown, value: unknown, options?: PutOptions | null): Promise<void> {
    const name = keyOf(key);
    const body = storable(typeof value === 'object' && value !== null ? value : `${value}`);
    if (body === undefined) {
      throw new TypeError('KV put() accepts only strings, ArrayBuffers, ArrayBufferViews, and ReadableStreams as values.');
    }
    const expiration = expirationOf(options ?? {});
    const metadata = JSON.stringify(options?.metadata ?? undefined);
    await withUpload(body, (upload) => redeem(host.kvPut(this.#bucket, name, upload, metadata, expiration)));
  }

  async delete(key: unknown): Promise<void> {
    return redeem(host.kvDelete(this.#bucket, keyOf(key)));
  }

  async list(options?: { prefix?: string | null; cursor?: string | null; limit?: number } | null): Promise<object> {
    const limit = Math.max(Math.trunc(options?.limit ?? 0), 0) || maxList;
    if (limit > maxList)
      throw refusal('GET', `Invalid key_count_limit of ${limit}. Please specify an integer less than ${maxList}.`);
    return redeem(host.kvList(this.#bucket, `${options?.prefix ?? ''}`, `${options?.cursor ?? ''}`, limit));
  }
}
