// CompressionStream and DecompressionStream.

import { host } from '../core/host';
import { type BufferSource, bytesOf, expose } from '../core/idl';
import { type ReadableStream, TransformStream, type WritableStream } from '../streams';
import { ValueReadable } from '../streams/readable';
import { type Converter, convertWith, type Output } from '../streams/transform-stream';

declare module '../core/host' {
  interface Host {
    compressionOpen(format: string, compress: boolean, level?: number, dictionary?: Uint8Array): number;
    /** Converts a piece of the input. Unless it says idle, call it again with the rest. */
    compressionStep(handle: number, input: Uint8Array, last: boolean): [output: Uint8Array, used: number, idle: boolean];
    compressionClose(handle: number): void;
  }
}

export type CompressionFormat = 'gzip' | 'deflate' | 'deflate-raw';

/**
 * How many bytes of output can wait for a reader. The standard has none wait, but Workers have no
 * limit, and so their apps often write and close before they read.
 */
const highWaterMark = 8 << 20;

class Codec implements Converter<BufferSource, Uint8Array> {
  readonly #format: string;
  readonly #compress: boolean;
  /** It is opened at the first chunk, so that a stream made at load time works in a handler. */
  #handle: number | undefined;

  constructor(format: string, compress: boolean) {
    if (format !== 'gzip' && format !== 'deflate' && format !== 'deflate-raw') {
      throw new TypeError(`the compression format must be gzip, deflate or deflate-raw, but is ${format}`);
    }
    this.#format = format;
    this.#compress = compress;
  }

  transform(chunk: BufferSource, output: Output<Uint8Array>): Promise<void> {
    return this.#convert(chunk, false, output);
  }

  flush(output: Output<Uint8Array>): Promise<void> {
    return this.#convert(new Uint8Array(0), true, output);
  }

  cancel(): void {
    if (this.#handle !== undefined) host.compressionClose(this.#handle);
  }

  async #convert(chunk: BufferSource, last: boolean, output: Output<Uint8Array>): Promise<void> {
    try {
      let input = bytesOf('a chunk of compressed or uncompressed data', chunk);
      if (input.buffer instanceof SharedArrayBuffer) throw new TypeError("a chunk can't be in a SharedArrayBuffer");
      this.#handle ??= host.compressionOpen(this.#format, this.#compress);
      let copied = false;
      while (output.readable.open) {
        const [bytes, used, idle] = host.compressionStep(this.#handle, input, last);
        if (bytes.length > 0) output.enqueue(bytes);
        if (idle) break;
        input = input.subarray(used);
        const backpressure = output.backpressure();
        if (!backpressure || last) continue;
        if (!copied) input = new Uint8Array(input); // the script may change its buffer meanwhile
        copied = true;
        await backpressure;
      }
      if (last) this.cancel();
    } catch (error) {
      this.cancel();
      throw error;
    }
  }
}

function pairOf(format: CompressionFormat, compress: boolean): TransformStream<BufferSource, Uint8Array> {
  const codec = new Codec(`${format}`, compress);
  const state = convertWith(codec, (source) => new ValueReadable<Uint8Array>(source, highWaterMark, (bytes) => bytes.length));
  return new TransformStream(state as never);
}

export class CompressionStream {
  readonly #pair: TransformStream<BufferSource, Uint8Array>;

  constructor(format: CompressionFormat) {
    this.#pair = pairOf(format, true);
  }

  get readable(): ReadableStream<Uint8Array> {
    return this.#pair.readable;
  }

  get writable(): WritableStream<BufferSource> {
    return this.#pair.writable;
  }
}

export class DecompressionStream {
  readonly #pair: TransformStream<BufferSource, Uint8Array>;

  constructor(format: CompressionFormat) {
    this.#pair = pairOf(format, false);
  }

  get readable(): ReadableStream<Uint8Array> {
    return this.#pair.readable;
  }

  get writable(): WritableStream<BufferSource> {
    return this.#pair.writable;
  }
}

expose({ CompressionStream, DecompressionStream });
