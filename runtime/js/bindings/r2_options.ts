// Converts the options of R2's methods for the host.

import { bytesOf } from '../core/idl';
import { Headers } from '../http';
import { type Algorithm, type Attributes, type HttpMetadata, httpHeaders } from './r2_object';
import { type ByteRange, rangeOf } from './values';

interface Conditional {
  etagMatches?: string;
  etagDoesNotMatch?: string;
  uploadedBefore?: Date;
  uploadedAfter?: Date;
  secondsGranularity?: boolean;
}

/** ETags are as in HTTP, and times are Unix milliseconds. */
interface Condition {
  match?: string[];
  noneMatch?: string[];
  before?: number;
  after?: number;
  seconds: boolean;
}

export interface GetOptions {
  onlyIf?: Conditional | Headers;
  range?: ByteRange | Headers;
  ssecKey?: unknown;
}

export interface PutOptions extends Partial<Record<Algorithm, unknown>> {
  onlyIf?: Conditional | Headers;
  httpMetadata?: HttpMetadata<Date> | Headers;
  customMetadata?: Record<string, unknown>;
  ssecKey?: unknown;
}

function timeOf(value: Date | number | string | null | undefined): number | undefined {
  const time = new Date(value ?? Number.NaN).getTime();
  return Number.isNaN(time) ? undefined : time;
}

function quoted(etag: string | undefined): string[] | undefined {
  if (etag === undefined) return undefined;
  if (/^".*"$/.test(etag)) throw new TypeError(`Conditional ETag should not be wrapped in quotes (${etag}).`);
  return [etag === '*' ? etag : `"${etag}"`];
}

export function conditionOf(onlyIf: GetOptions['onlyIf']): Condition | undefined {
  if (!onlyIf) return undefined;
  if (onlyIf instanceof Headers) {
    const etags = (name: string): string[] | undefined =>
      onlyIf
        .get(name)
        ?.split(',')
        .map((part) => part.trim());
    const time = (name: string): number | undefined => timeOf(onlyIf.get(name));
    return {
      match: etags('if-match'),
      noneMatch: etags('if-none-match'),
      before: time('if-unmodified-since'),
      after: time('if-modified-since'),
      seconds: true,
    };
  }
  return {
    match: quoted(onlyIf.etagMatches),
    noneMatch: quoted(onlyIf.etagDoesNotMatch),
    before: timeOf(onlyIf.uploadedBefore),
    after: timeOf(onlyIf.uploadedAfter),
    seconds: Boolean(onlyIf.secondsGranularity),
  };
}

function refuseEncryption(options: GetOptions | PutOptions): void {
  if (options.ssecKey !== undefined) throw new TypeError('ssecKey is not available: encrypt the content with crypto.subtle');
}

export function getOptionsOf(options: GetOptions): object {
  refuseEncryption(options);
  const { range } = options;
  const onlyIf = conditionOf(options.onlyIf);
  if (range instanceof Headers) return { onlyIf, range: rangeOf(range.get('range')), header: true };
  if (!range) return { onlyIf };
  const checked: ByteRange = {};
  for (const field of ['offset', 'length', 'suffix'] as const) {
    if (range[field] === undefined) continue;
    const value = Number(range[field]);
    const name = field === 'offset' ? 'Starting offset' : field === 'length' ? 'Length' : 'Suffix';
    const what = field === 'suffix' ? 'suffix' : 'range';
    if (value < 0) throw new RangeError(`Invalid ${what}. ${name} (${value}) must be greater than or equal to 0.`);
    if (!Number.isInteger(value))
      throw new RangeError(`Invalid range. ${name} (${value}) must be an integer, not floating point.`);
    checked[field] = Math.min(value, Number.MAX_SAFE_INTEGER);
  }
  if (checked.suffix !== undefined && checked.offset !== undefined) throw new TypeError('Suffix is incompatible with offset.');
  if (checked.suffix !== undefined && checked.length !== undefined) throw new TypeError('Suffix is incompatible with length.');
  return { onlyIf, range: checked };
}

function httpMetadataOf(given: NonNullable<PutOptions['httpMetadata']>): HttpMetadata<number> {
  const isHeaders = given instanceof Headers;
  const metadata: HttpMetadata<number> = { cacheExpiry: timeOf(isHeaders ? given.get('expires') : given.cacheExpiry) };
  for (const field of Object.keys(httpHeaders) as (keyof typeof httpHeaders)[]) {
    const value = isHeaders ? given.get(httpHeaders[field]) : given[field];
    if (value !== undefined && value !== null) metadata[field] = `${value}`;
  }
  return metadata;
}

export function attributesOf(options: PutOptions): Attributes {
  refuseEncryption(options);
  const custom = Object.entries(options.customMetadata ?? {}).map(([name, value]) => [name, `${value}`]);
  return { httpMetadata: httpMetadataOf(options.httpMetadata ?? {}), customMetadata: Object.fromEntries(custom) };
}

const algorithms: [Algorithm, title: string, bytes: number][] = [
  ['md5', 'MD5', 16],
  ['sha1', 'SHA-1', 20],
  ['sha256', 'SHA-256', 32],
  ['sha384', 'SHA-384', 48],
  ['sha512', 'SHA-512', 64],
];

export function checksumsOf(options: PutOptions): Attributes['checksums'] {
  const [given, another] = algorithms.filter(([name]) => options[name] !== undefined);
  if (!given) return undefined;
  if (another) throw new TypeError('You cannot specify multiple hashing algorithms.');
  const [name, title, size] = given;
  const sum = options[name];
  if (typeof sum !== 'string') {
    const bytes = bytesOf(name, sum);
    if (bytes.length !== size) throw new TypeError(`${title} is ${size} bytes, not ${bytes.length}`);
    return { [name]: bytes.toHex() };
  }
  if (sum.length !== 2 * size) throw new TypeError(`${title} is ${2 * size} hex characters, not ${sum.length}`);
  if (!/^[0-9a-f]+$/i.test(sum)) throw new TypeError(`Provided ${title} wasn't a valid hex string`);
  return { [name]: sum.toLowerCase() };
}
