// A socket for one request, which the node sends with the capability http.

import { nextTick } from '../core/ticks';
import { AbortController } from '../events';
import { exchange } from '../http/fetch';
import { headerValue } from '../http/headers';
import { streamOf } from '../http/payload';
import { peerCertificate } from '../net/certificate';
import { mayConnect } from '../net/grants';
import { Socket, type Target } from '../net/socket';
import { type SecureOptions, TLSSocket } from '../net/tls';
import { type Chunk, callBack, joinAddress, joined, type Received, type Wire } from '../net/wire';
import { nodeError } from '../node/errors';
import type { Done } from '../node/stream_base';
import timers from '../node/timers';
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
  /** The server's certificates, which arrive with the response. */
  chain: Uint8Array[] = [];
  readonly #parser = new Parser(this, false, 256 << 10);
  readonly #aborter = new AbortController();
  readonly #request = Promise.withResolvers<[Head, ReadableStream<Uint8Array> | null]>();
  readonly #response = this.#respond();
  #upload: { write(chunk: Uint8Array): Promise<void>; close(): Promise<void> } | undefined;
  #uploading: Promise<void>[] = [];

  constructor(
    private readonly protocol: string,
    private readonly target: Target,
    private readonly beforeSending?: () => Promise<void> | undefined,
  ) {}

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
    const checking = this.beforeSending?.();
    if (checking) await checking;
    if (this.#aborter.signal.aborted) return null;
    const list = headers.map((text, n) => (n % 2 === 0 ? text.toLowerCase() : text));
    if (list.some((text, n) => n % 2 === 0 && text === 'expect')) yield joined(['HTTP/1.1 100 Continue\r\n\r\n']);
    const origin = `${this.protocol}//${joinAddress(this.target.host!, this.target.port!)}`;
    const site = this.#site(origin, headerValue(list, 'host') ?? '');
    try {
      const hop = { method: method!, url: origin + url, list, content, signal: this.#aborter.signal };
      const [status, text, received, body, chain] = await exchange({ ...hop, component: undefined, undecoded: true, site });
      this.chain = chain!;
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

  /** Returns the header Host, or undefined for that of the origin. */
  #site(origin: string, named: string): string | undefined {
    return !named || origin.includes(`//${named}:`) || origin.endsWith(`//${named}`) ? undefined : named;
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

/** Opens a socket without a connection or a handshake of its own. */
function open(socket: Socket, { host, port }: Target, wire: Gateway): Socket {
  Socket.prototype._open.call(socket, wire, '127.0.0.1:0', joinAddress(host!, port!));
  return socket;
}

export function gateway(target: Target): Socket {
  return open(new Socket({ highWaterMark: target.highWaterMark }), target, new Gateway('http:', target));
}

function noHandshake({ host, port }: Target): Error {
  const grant = `tcp:connect:${joinAddress(host!, port!)}`;
  const advice = `grant ${grant}, and listen for secureConnect during the request's event socket`;
  return nodeError(
    Error,
    'ERR_TLS_INVALID_STATE',
    `the request uses a shared connection of the node; to see the certificate, ${advice}`,
  );
}

/** It connects by itself if the app waits for the handshake, which is how apps pin certificates. */
export class SecureGateway extends TLSSocket {
  readonly #gateway: Gateway;
  #shared = true;
  #reads = false;
  #awaited = false; // a listener waits for the handshake of a shared connection

  constructor(options: SecureOptions) {
    super(undefined, options);
    this.authorized = true;
    this.#offerCertificate(undefined);
    this.#gateway = new Gateway('https:', options, () => this.#check(options));
    open(this, options, this.#gateway).on('newListener', (event) => {
      if (event === 'secureConnect' || event === 'secure') this.#connectDirectly(options);
    });
  }

  #connectDirectly(options: SecureOptions): void {
    if (!this.#shared || this.destroyed || this.bytesRead > 0) return;
    if (this.bytesWritten > 0 || !mayConnect(options)) {
      this.#awaited = true;
      nextTick(() => this.#announce(options));
      return;
    }
    this.#shared = this.authorized = false;
    this.#offerCertificate(super.getPeerCertificate);
    this._handle?.close();
    this.connect(options);
    if (this.#reads) this._read();
  }

  /** Lets the listeners and their microtasks run. */
  #check(target: Target): Promise<void> | undefined {
    this.#announce(target);
    return this.getPeerCertificate === undefined ? undefined : new Promise((resolve) => timers.setImmediate(resolve));
  }

  /**
   * A listener that only takes the time is content with this. One that asks for the certificate
   * before the response arrives ends the request.
   */
  #announce(target: Target): void {
    if (!this.#awaited) return;
    this.#awaited = false;
    this.#offerCertificate(() => {
      const error = noHandshake(target);
      this.destroy(error); // the listener may be async, or catch the error
      throw error;
    });
    try {
      for (const event of ['secure', 'secureConnect']) this.emit(event);
    } catch (error) {
      this.destroy(error as Error);
    }
    if (this.destroyed || this.bytesRead > 0) this.#offerReceived();
  }

  /** Apps that merely report the certificate test whether the method exists. */
  #offerCertificate(getPeerCertificate: (() => object) | undefined): void {
    Object.assign(this, { getPeerCertificate });
  }

  #offerReceived(): void {
    const { chain } = this.#gateway;
    this.#offerCertificate(chain.length > 0 ? (detailed?: boolean) => peerCertificate(chain, detailed) : undefined);
  }

  override push(chunk: unknown, encoding?: string): boolean {
    if (this.#shared) this.#offerReceived();
    return super.push(chunk, encoding);
  }

  override _destroy(error: unknown, done: Done): void {
    if (#shared in this && this.#shared) this.#offerReceived(); // a signal can abort the constructor
    super._destroy(error, done);
  }

  override _read(): void {
    this.#reads = true;
    super._read();
  }
}
