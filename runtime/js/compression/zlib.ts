// node:zlib. Go's compressors give other bytes than zlib's, which decompress to the same.

import { host } from '../core/host';
import { bytesOf, isBufferSource } from '../core/idl';
import { Buffer } from '../node/buffer';
import { callable } from '../node/callable';
import { encode } from '../node/encodings';
import { checkInteger, invalidType, nodeError } from '../node/errors';
import { Transform } from '../node/stream';
import type { Done, Options as StreamOptions } from '../node/stream_base';
import { initTransform } from '../node/stream_duplex';
import { later } from '../node/stream_readable';
import { soon, withCallback } from '../node/tasks';

declare module '../core/host' {
  interface Host {
    compressionFlush(handle: number): Uint8Array;
    compressionCRC(bytes: Uint8Array, before: number): number;
  }
}

export function numbered(prefix: string, names: string, first = 0): Record<string, number> {
  return Object.fromEntries(names.split(' ').map((name, n) => [prefix + name, first + n]));
}

const codes = numbered('Z_', 'VERSION_ERROR BUF_ERROR MEM_ERROR DATA_ERROR STREAM_ERROR ERRNO OK STREAM_END NEED_DICT', -6);

const constants: Record<string, number> = Object.freeze({
  ...codes,
  ...numbered('Z_', 'NO_FLUSH PARTIAL_FLUSH SYNC_FLUSH FULL_FLUSH FINISH BLOCK'),
  ...numbered('Z_', 'DEFAULT_STRATEGY FILTERED HUFFMAN_ONLY RLE FIXED'),
  ...numbered('Z_', 'DEFAULT_COMPRESSION NO_COMPRESSION BEST_SPEED', -1),
  ...numbered('BROTLI_OPERATION_', 'PROCESS FLUSH FINISH'),
  ...numbered('BROTLI_PARAM_', 'MODE QUALITY LGWIN LGBLOCK DISABLE_LITERAL_CONTEXT_MODELING SIZE_HINT'),
  ...numbered('BROTLI_MODE_', 'GENERIC TEXT FONT'),
  ...{ Z_BEST_COMPRESSION: 9, Z_DEFAULT_LEVEL: -1, Z_DEFAULT_MEMLEVEL: 8, Z_DEFAULT_CHUNK: 16384, Z_MIN_CHUNK: 64 },
  ...{ Z_MAX_CHUNK: Infinity, Z_DEFAULT_WINDOWBITS: 15, Z_MIN_WINDOWBITS: 8, Z_MAX_WINDOWBITS: 15 },
  ...{ BROTLI_MIN_QUALITY: 0, BROTLI_MAX_QUALITY: 11, BROTLI_DEFAULT_QUALITY: 11, BROTLI_DEFAULT_WINDOW: 22 },
});

interface Options extends Omit<StreamOptions, 'flush'> {
  level?: number;
  windowBits?: number;
  params?: Record<number, number>;
  dictionary?: unknown;
  flush?: number;
  finishFlush?: number;
  maxOutputLength?: number;
  pledgedSrcSize?: number;
  info?: boolean;
}

const empty: Uint8Array = new Uint8Array(0);
const gzipMark = 0x1f;
/** Go's level that refers to no earlier bytes, and so fits any window. */
const huffmanOnly = -2;

/** The messages of errors, by a part of the host's. */
const texts = {
  incomplete: 'unexpected end of file',
  'invalid header': 'incorrect header check',
  'excessive input': 'wasmatrix lacks a way to skip the bytes that follow Brotli data: cut them off first',
};

function inputOf(data: unknown): Uint8Array {
  if (typeof data !== 'string' && !isBufferSource(data))
    throw invalidType('buffer', 'of type string or an instance of Buffer, TypedArray, DataView, or ArrayBuffer', data);
  return typeof data === 'string' ? encode(data) : bytesOf('buffer', data);
}

/** One stream of the host. Without a format, the first byte chooses gzip or deflate. */
class Codec {
  used = 0;
  /** Other bytes have followed the compressed data. */
  ended = false;
  #handle: number | undefined;
  readonly #level: number;
  readonly #dictionary: Uint8Array;

  constructor(
    private format: string,
    readonly compress: boolean,
    readonly options: Options,
  ) {
    const { windowBits, params, dictionary = empty } = options;
    const level = options.level === undefined || Number.isNaN(options.level) ? -1 : options.level;
    if (format !== 'brotli') checkInteger('options.level', level, -1, 9);
    this.#level =
      format === 'brotli' ? (params?.[constants.BROTLI_PARAM_QUALITY] ?? -1) : (windowBits || 15) < 15 ? huffmanOnly : level;
    this.#dictionary = inputOf(dictionary);
    if (format === 'brotli' && this.#dictionary.length > 0)
      throw new TypeError('wasmatrix has no dictionaries for Brotli: remove the option dictionary');
  }

  get finish(): number {
    // ZSTD_e_end has the same number as Brotli's.
    return this.format === 'brotli' || this.format === 'zstd' ? constants.BROTLI_OPERATION_FINISH : constants.Z_FINISH;
  }

  /** Yields the output for some input, and for a kind of flush. */
  *convert(given: Uint8Array, flush: number): Generator<Uint8Array> {
    if (!this.format && given.length === 0 && flush !== this.finish) return;
    this.format ||= given[0] === gzipMark ? 'gzip' : 'deflate';
    for (let input = given; !this.ended; ) {
      const [output, used, idle] = this.#step(input, flush === this.finish);
      this.used += used;
      input = input.subarray(used);
      if (output.length > 0) yield output;
      if (!idle) continue;
      if (input.length === 0) break;
      this.close();
      this.ended = this.format !== 'gzip' || input[0] !== gzipMark;
    }
    if (flush === this.finish) this.ended = true;
    else if (flush > 0 && this.#handle) yield host.compressionFlush(this.#handle);
  }

  #step(input: Uint8Array, last: boolean): [Uint8Array, number, boolean] {
    this.#handle ??= host.compressionOpen(this.format, this.compress, this.#level, this.#dictionary);
    try {
      return host.compressionStep(this.#handle, input, last);
    } catch (error) {
      const { message } = error as Error;
      const code = message.includes('incomplete') ? 'Z_BUF_ERROR' : 'Z_DATA_ERROR';
      const text = Object.entries(texts).find(([ofGo]) => message.includes(ofGo))?.[1] ?? message;
      throw Object.assign(nodeError(Error, code, text), { errno: codes[code] });
    }
  }

  /** Like convert, for the last input. The option finishFlush allows data that is cut off. */
  *conclude(input: Uint8Array): Generator<Uint8Array> {
    const { finishFlush = this.finish } = this.options;
    try {
      yield* this.convert(input, this.compress ? finishFlush : this.finish);
      const endsStream = input === empty && this.compress && this.format === 'zstd'; // a single call knows the size itself
      if (endsStream && this.used !== (this.options.pledgedSrcSize ?? this.used))
        throw nodeError(Error, 'ZSTD_error_srcSize_wrong', 'Src size is incorrect');
    } catch (error) {
      if (finishFlush === this.finish || Object(error).code !== 'Z_BUF_ERROR') throw error;
    } finally {
      this.close();
    }
  }

  close(): void {
    if (this.#handle) host.compressionClose(this.#handle);
    this.#handle = undefined;
  }
}

function collect(codec: Codec, output: Iterable<Uint8Array>): Buffer {
  const { maxOutputLength = Infinity } = codec.options;
  const pieces: Uint8Array[] = [];
  let size = 0;
  for (const piece of output) {
    size += piece.length;
    if (size > maxOutputLength)
      throw nodeError(RangeError, 'ERR_BUFFER_TOO_LARGE', `Cannot create a Buffer larger than ${maxOutputLength} bytes`);
    pieces.push(piece);
  }
  return size === 0 ? Buffer.alloc(0) : Buffer.concat(pieces); // minizlib replaces concat, and expects a first piece
}

/** The empty chunks that stand for a flush, with its kind. */
const flushes = new WeakMap<Uint8Array, number>();

// Private fields would be missing in the classes that old packages derive with Base.call(this).
const ownCodec = Symbol('codec');
const resumption = Symbol('resumption');
const emitAll = Symbol('emitAll');

class ZlibBase extends Transform {
  /** minizlib, which the package tar uses, replaces this method while it calls _processChunk. */
  declare _handle: { close(): void } | null;
  declare [ownCodec]: Codec;
  /** Goes on with output that waits for a reader. */
  declare [resumption]: (() => void) | undefined;

  constructor(codec: Codec) {
    super(later);
    initZlib(this, codec);
  }

  get bytesWritten(): number {
    return this[ownCodec].used;
  }

  get _closed(): boolean {
    return !this._handle;
  }

  /** Converts a chunk at once, past the stream. */
  _processChunk(chunk: unknown, flush = this[ownCodec].finish): Buffer {
    const codec = this[ownCodec];
    return collect(codec, flush === codec.finish ? codec.conclude(inputOf(chunk)) : codec.convert(inputOf(chunk), flush));
  }

  [emitAll](pieces: Generator<Uint8Array>, done: Done): void {
    soon(() => {
      let next: IteratorResult<Uint8Array>;
      try {
        next = this.destroyed ? pieces.return(undefined) : pieces.next();
      } catch (error) {
        return void this.destroy(error);
      }
      if (next.done) done();
      else if (this.push(next.value) || this.destroyed) this[emitAll](pieces, done);
      else this[resumption] = () => this[emitAll](pieces, done);
    });
  }

  override _read(): void {
    const resume = this[resumption];
    this[resumption] = undefined;
    if (resume) resume();
    else super._read();
  }

  override _transform(chunk: unknown, _encoding: string, done: Done): void {
    const codec = this[ownCodec];
    this[emitAll](codec.convert(chunk as Buffer, flushes.get(chunk as Buffer) ?? codec.options.flush ?? 0), () => {
      if (codec.ended) this.push(null);
      soon(done);
    });
  }

  override _flush(done: Done): void {
    if (this[ownCodec].used === 0 && !this[ownCodec].compress) done();
    else this[emitAll](this[ownCodec].conclude(empty), done);
  }

  override _destroy(error: unknown, done: Done): void {
    this[ownCodec].close();
    this._handle = null;
    done(error);
  }

  flush(...args: unknown[]): void {
    const [done = () => {}] = args.filter((one) => typeof one === 'function') as Done[];
    const marker = Buffer.alloc(0);
    flushes.set(marker, typeof args[0] === 'number' ? args[0] : constants.Z_PARTIAL_FLUSH);
    if (this._writableState.finished) soon(done);
    else if (this._writableState.ending) this.once('end', done);
    else this.write(marker, done);
  }

  /** The level stays as it is. */
  params(_level: number, _strategy: number, done: Done): void {
    this.flush(done);
  }

  reset(): void {
    this[ownCodec].close();
    this[ownCodec].ended = false;
  }

  close(done?: Done): void {
    if (done) soon(done);
    this.destroy();
  }
}

function initZlib(stream: ZlibBase, codec: Codec): void {
  stream[ownCodec] = codec;
  stream._handle = { close: () => codec.close() };
  initTransform(stream, { highWaterMark: codec.options.highWaterMark, signal: codec.options.signal });
}

const zlib: Record<string, unknown> = {
  ...constants,
  constants,
  crc32: (data: unknown, before = 0) => host.compressionCRC(inputOf(data), before),
};

Object.defineProperty(zlib, 'codes', { value: Object.freeze(codes), enumerable: true });

export function offer(name: string, format: string, compress: boolean): void {
  const codecOf = (options?: Options): Codec => new Codec(format, compress, options ?? {});
  const type = callable(
    name,
    class extends ZlibBase {
      constructor(options?: Options) {
        super(codecOf(options));
      }
    },
    (stream: ZlibBase, options?: Options) => initZlib(stream, codecOf(options)),
  );
  const call = (data: unknown, options?: Options): object => {
    if (options?.info) {
      const engine = new type(options);
      return { buffer: engine._processChunk(data), engine };
    }
    const codec = codecOf(options);
    return collect(codec, codec.conclude(inputOf(data)));
  };
  const verb = name[0].toLowerCase() + name.slice(1);
  Object.assign(zlib, { [name]: type, [`create${name}`]: type, [`${verb}Sync`]: call, [verb]: withCallback(call) });
}

for (const [format, packs, unpacks] of [
  ['gzip', 'Gzip', 'Gunzip'],
  ['deflate', 'Deflate', 'Inflate'],
  ['deflate-raw', 'DeflateRaw', 'InflateRaw'],
  ['brotli', 'BrotliCompress', 'BrotliDecompress'],
]) {
  offer(packs, format, true);
  offer(unpacks, format, false);
}
offer('Unzip', '', false);

export default zlib;
