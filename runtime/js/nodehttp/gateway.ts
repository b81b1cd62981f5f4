// A socket for one request, which the node sends with the capability http.

import { AbortController } from '../events';
import { exchange } from '../http/fetch';
import { streamOf } from '../http/payload';
import { Socket, type Target } from '../net/socket';
import { type Chunk, callBack, joinAddress, joined, type Received, type Wire } from '../net/wire';
import type { Done } from '../node/stream_base';
import { FixedLengthStream, IdentityTransformStream, type ReadableStream } from '../streams';
import { chunked, type Head, type Listener, Parser } from './parser';

const codes: [RegExp, string][] = [
  [/connection refused/, 'ECONNREFUSED'],
  [/no such host/, 'ENOTFOUND'],
  [/grant|permission/, 'EACCES'],
  [/certificate/, 'UNABLE_TO_VERIFY_LEAF_SIGNATURE'],
  [/timeout|within \d/, 'ETIMEDOUT'],
];

class Gateway implements Wire, Listener {
  readonly #parser = new Parser(this, false, 256 << 10);
  readonly #aborter = new AbortController();
  readonly #request = Promise.withResolvers<[Head, ReadableStream<Uint8Array> | null]>();
  readonly #response = this.#respond();
  #upload: { write(chunk: Uint8Array): Promise<void>; close(): Promise<void> } | undefined;
  #uploading: Promise<void>[] = [];

  constructor(private readonly origin: string) {}

  head(head: Head): void {
    const body =
      head.length > 0 ? new FixedLengthStream(head.length) : head.length === chunked ? new IdentityTransformStream() : null;
    this.#upload = body?.writable.getWriter();
    this.#request.resolve([head, body?.readable ?? null]);
  }

  body(chunk: Uint8Array): void {
    this.#uploading.push(this.#upload!.write(new Uint8Array(chunk)));
  }

  end(): void {
    this.#parser.stop();
    if (this.#upload) this.#uploading.push(this.#upload.close());
  }

  error(error: unknown): void {
    this.#request.reject(error);
  }

  /** Yields the bytes of the response, whose body lasts until their end. */
  async *#respond(): AsyncGenerator<Uint8Array, null> {
    const [{ method, url, headers }, content] = await this.#request.promise;
    const list = headers.map((text, n) => (n % 2 === 0 ? text.toLowerCase() : text));
    if (list.some((text, n) => n % 2 === 0 && text === 'expect')) yield joined(['HTTP/1.1 100 Continue\r\n\r\n']);
    try {
      const hop = { method: method!, url: this.origin + url, list, content, signal: this.#aborter.signal };
      const [status, text, received, body] = await exchange({ ...hop, component: undefined, undecoded: true });
      const lines = received.map((part, n) => (n % 2 === 0 ? `${part}: ` : `${part}\r\n`)).join('');
      yield joined([`HTTP/1.1 ${status} ${text}\r\n${lines}\r\n`]);
      const reader = streamOf(body).getReader();
      for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value as Uint8Array;
      return null;
    } catch (error) {
      const { message } = error as Error;
      throw Object.assign(new Error(message), { code: codes.find(([pattern]) => pattern.test(message))?.[1] ?? 'ECONNRESET' });
    }
  }

  read(done: Received): void {
    callBack(this.#response.next(), (error, next) => done(error, next?.value));
  }

  write(chunks: Chunk[], done: Done): void {
    this.#parser.feed(joined(chunks));
    callBack(Promise.allSettled(this.#uploading.splice(0)), done); // the response says why a server takes no more
  }

  shutdown(): void {}

  close(): void {
    this.#aborter.abort();
  }
}

export function gateway(protocol: string, { host, port }: Target): Socket {
  const [socket, address] = [new Socket(), joinAddress(host!, port!)];
  socket._open(new Gateway(`${protocol}//${address}`), '127.0.0.1:0', address);
  return protocol === 'https:' ? Object.assign(socket, { encrypted: true, authorized: true }) : socket;
}
