// R2, over a bucket of blobs.

import { host } from '../core/host';
import { Blob, blobBytes, type Payload, type Upload, withUpload } from '../http';
import { redeem, type Ticketed, withResult } from './overlap';
import { type Description, GetResult, HeadResult } from './r2_object';
import { attributesOf, checksumsOf, conditionOf, type GetOptions, getOptionsOf, type PutOptions } from './r2_options';
import { storable } from './values';

interface Part {
  partNumber: number;
  etag: string;
}

interface Page<T> {
  objects: T[];
  truncated: boolean;
  cursor?: string;
  delimitedPrefixes: string[];
}

// Options are JSON.
declare module '../core/host' {
  interface Host {
    r2Head(bucket: string, key: string): Ticketed<Description | null>;
    r2Get(
      bucket: string,
      key: string,
      options: string,
    ): Ticketed<[Description, content: Uint8Array | number | undefined] | undefined>;
    r2Put(bucket: string, key: string, body: Upload, options: string): Ticketed<Description | null | Promise<Description | null>>;
    r2Delete(bucket: string, keys: string[]): Ticketed<undefined>;
    r2List(bucket: string, options: string): Ticketed<Page<Description>>;
    r2CreateUpload(bucket: string, key: string, attributes: string): string;
    r2UploadPart(bucket: string, key: string, id: string, partNumber: number, body: Upload): Part | Promise<Part>;
    r2CompleteUpload(bucket: string, key: string, id: string, parts: string): Description;
    r2AbortUpload(bucket: string, key: string, id: string): void;
  }
}

interface ListOptions {
  limit?: number;
  prefix?: string | null;
  cursor?: string | null;
  delimiter?: string | null;
  startAfter?: string | null;
  include?: string[];
}

const maxList = 1000;

function bodyOf(value: unknown): Payload {
  const body = value instanceof Blob ? blobBytes(value) : storable(value ?? '');
  if (body === undefined) throw new TypeError('the value must be a string, bytes, a Blob, a ReadableStream or null');
  return body;
}

class R2MultipartUpload {
  readonly #bucket: string;

  constructor(
    bucket: string,
    readonly key: string,
    readonly uploadId: string,
  ) {
    this.#bucket = bucket;
  }

  async uploadPart(partNumber: number, value: unknown): Promise<Part> {
    return withUpload(bodyOf(value), (body) =>
      host.r2UploadPart(this.#bucket, this.key, this.uploadId, Number(partNumber), body),
    );
  }

  async complete(parts: Part[]): Promise<HeadResult> {
    const listed = parts.map((part) => ({ partNumber: Number(part.partNumber), etag: `${part.etag}` }));
    return new HeadResult(host.r2CompleteUpload(this.#bucket, this.key, this.uploadId, JSON.stringify(listed)));
  }

  async abort(): Promise<void> {
    host.r2AbortUpload(this.#bucket, this.key, this.uploadId);
  }
}

export class R2Bucket {
  readonly #bucket: string;

  constructor(bucket: string) {
    this.#bucket = bucket;
  }

  async head(key: string): Promise<HeadResult | null> {
    return withResult(host.r2Head(this.#bucket, `${key}`), (found) => found && new HeadResult(found));
  }

  async get(key: string, options?: GetOptions | null): Promise<HeadResult | null> {
    return withResult(host.r2Get(this.#bucket, `${key}`, JSON.stringify(getOptionsOf(options ?? {}))), (found) => {
      if (!found) return null;
      return found[1] === undefined ? new HeadResult(found[0]) : new GetResult(found[0], found[1]);
    });
  }

  async put(key: string, value: unknown, options?: PutOptions | null): Promise<HeadResult | null> {
    const given = { ...attributesOf(options ?? {}), checksums: checksumsOf(options ?? {}), onlyIf: conditionOf(options?.onlyIf) };
    const stored = await withUpload(bodyOf(value), (body, size) =>
      redeem(host.r2Put(this.#bucket, `${key}`, body, JSON.stringify({ ...given, size: size < 0 ? undefined : size }))),
    );
    return stored && new HeadResult(stored);
  }

  async delete(keys: string | string[]): Promise<void> {
    return redeem(host.r2Delete(this.#bucket, [keys].flat().map(String)));
  }

  async list(options?: ListOptions | null): Promise<Page<HeadResult>> {
    const { limit, prefix, cursor, delimiter, startAfter, include = [] } = options ?? {};
    const texts = Object.entries({ prefix, cursor, delimiter, startAfter }).map(([name, text]) => [name, `${text ?? ''}`]);
    const given = { ...Object.fromEntries(texts), limit: Math.trunc(limit ?? maxList) };
    for (const field of include) {
      if (field !== 'httpMetadata' && field !== 'customMetadata') throw new RangeError(`Unsupported include value ${field}`);
      given[field] = true;
    }
    return withResult(host.r2List(this.#bucket, JSON.stringify(given)), (page) => ({
      ...page,
      objects: page.objects.map((o) => new HeadResult(o)),
    }));
  }

  async createMultipartUpload(key: string, options?: PutOptions | null): Promise<R2MultipartUpload> {
    const id = host.r2CreateUpload(this.#bucket, `${key}`, JSON.stringify(attributesOf(options ?? {})));
    return this.resumeMultipartUpload(key, id);
  }

  resumeMultipartUpload(key: string, uploadId: string): R2MultipartUpload {
    return new R2MultipartUpload(this.#bucket, `${key}`, `${uploadId}`);
  }
}
