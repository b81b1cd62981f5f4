// What lies below a socket: a connection of the host, or one within the script.

import { nextTick } from '../core/ticks';
import { host } from '../core/host';
import { startTimer } from '../core/timers';
import { utf8Encode } from '../encoding';
import { concat } from '../http/payload';
import type { Done } from '../node/stream_base';
import { weak } from '../process/alive';

/** Text is sent as UTF-8. */
export type Chunk = string | Uint8Array;
/** The chunk is null at the end. */
export type Received = (error: unknown, chunk?: Uint8Array | null) => void;

/** Only one read and one write may be in progress. */
export interface Wire {
  /** The node writes its requests, so X-Forwarded-Proto says whether their clients use TLS. */
  readonly tellsScheme?: boolean;
  read(done: Received): void;
  write(chunks: Chunk[], done: Done): void;
  /** Tells the other end that nothing more follows. */
  shutdown(): void;
  close(): void;
}

/** See tlsOptions. */
export interface Security {
  serverName: string;
  roots?: string;
  extraRoots?: string;
  ciphers?: string;
  curves?: string;
  cert?: string;
  key?: string;
  protocols?: string[];
  minVersion?: string;
  maxVersion?: string;
  anyName?: boolean;
  anyServer?: boolean;
}

export interface Handshake {
  version: string;
  cipher: string;
  protocol: string;
  /** The code of the reason why the server isn't trusted, or empty. */
  distrust: string;
  /** The certificates in base64, beginning with the server's. */
  chain: string[];
}

declare module '../core/host' {
  interface Host {
    netConnect(address: string): number;
    netOpen(connection: number): Promise<[local: string, remote: string]>;
    netRead(connection: number): Promise<Uint8Array | null>;
    netWrite(connection: number, chunks: Chunk[]): Promise<number>;
    netShutdown(connection: number): Promise<void>;
    netStartTLS(connection: number, options: string): Promise<Handshake>;
    netRoots(): Uint8Array[];
    netClose(connection: number): void;
    netFamily(address: string): number;
  }
}

export function joined(chunks: Chunk[]): Uint8Array {
  const all = chunks.map((chunk) => (typeof chunk === 'string' ? utf8Encode(chunk) : chunk));
  return all.length === 1 ? all[0] : concat(all);
}

export function systemError(code: string, syscall: string, detail = ''): Error {
  return Object.assign(new Error(`${syscall} ${code} ${detail}`.trim()), { code, syscall });
}

export function joinAddress(name: string, port: number | string): string {
  return name.includes(':') && name[0] !== '[' ? `[${name}]:${port}` : `${name}:${port}`;
}

export function splitAddress(text: string): { address: string; family: string; port: number } {
  const [, address = text, port = 0] = /^\[?(.*?)\]?:(\d+)$/.exec(text) ?? [];
  return { address, family: address.includes(':') ? 'IPv6' : 'IPv4', port: Number(port) };
}

/** Calls back outside of the promise, so that what the callback throws is an uncaught exception. */
export function callBack<T>(promise: Promise<T>, done: (error: unknown, value?: T) => void): void {
  promise.then(
    (value) => nextTick(() => done(null, value)),
    (error) => nextTick(() => done(error)),
  );
}

/** A connection to a server. Its operations wait until it is open. */
export class Connection implements Wire {
  readonly opened: Promise<[local: string, remote: string]>;
  #handle = 0;
  /** The last operation that sends. The host would run several in any order. */
  #sending: Promise<unknown>;
  #ready: Promise<unknown>;

  constructor(address: string) {
    this.opened = Promise.try(() => {
      this.#handle = host.netConnect(address);
      return host.netOpen(this.#handle);
    });
    this.#sending = this.#ready = this.opened;
  }

  /** Runs an operation after the earlier ones that send. */
  send<T>(operation: (handle: number) => Promise<T>): Promise<T> {
    const result = this.#sending.then(() => operation(this.#handle));
    this.#sending = result;
    return result;
  }

  receive<T>(operation: (handle: number) => Promise<T>): Promise<T> {
    return this.#ready.then(() => weak(operation(this.#handle)));
  }

  startTLS(options: Security): Promise<Handshake> {
    const result = this.send((handle) => host.netStartTLS(handle, JSON.stringify(options)));
    this.#ready = result;
    return result;
  }

  read(done: Received): void {
    callBack(this.receive(host.netRead), done);
  }

  write(chunks: Chunk[], done: Done): void {
    callBack(
      this.send((handle) => host.netWrite(handle, chunks)),
      done,
    );
  }

  shutdown(): void {
    this.send(host.netShutdown).catch(() => {}); // reading reports it
  }

  close(): void {
    host.netClose(this.#handle);
  }
}

/** How many bytes a pipe takes before its writer has to wait. */
const pipeBytes = 256 << 10;

/** One end of a connection within the script. Bytes arrive in a later task, as from a network. */
export class Pipe implements Wire {
  readonly peer: Pipe;
  #arrived: Uint8Array[] = [];
  #size = 0;
  #ended = false;
  #closed = false;
  #failure: unknown;
  #reader: Received | undefined;
  /** The peer's write that waits for room. */
  #writer: Done | undefined;

  constructor(peer?: Pipe) {
    this.peer = peer ?? new Pipe(this);
  }

  read(done: Received): void {
    this.#reader = done;
    this.#deliver();
  }

  #deliver(): void {
    const done = this.#reader;
    if (!done || (this.#size === 0 && !this.#ended)) return;
    this.#reader = undefined;
    startTimer(() => {
      if (this.#closed) return;
      if (this.#size === 0) return done(this.#failure, null);
      const chunk = joined(this.#arrived.splice(0));
      this.#size = 0;
      this.#release(null);
      done(null, chunk);
    }, 0);
  }

  #release(error: unknown): void {
    const done = this.#writer;
    this.#writer = undefined;
    if (done) nextTick(() => done(error));
  }

  write(chunks: Chunk[], done: Done): void {
    const { peer } = this;
    const bytes = new Uint8Array(joined(chunks));
    // As with TCP, the first bytes for a closed connection seem to arrive, if the buffers can take them.
    const error = peer.#closed && (peer.#size > 0 || bytes.length > pipeBytes) ? systemError('EPIPE', 'write') : null;
    peer.#arrived.push(bytes);
    peer.#size += bytes.length;
    peer.#deliver();
    if (peer.#size < pipeBytes || peer.#closed) done(error);
    else peer.#writer = done;
  }

  shutdown(): void {
    this.peer.#ended = true;
    this.peer.#deliver();
  }

  /** With an error, the peer reads that in place of the end. */
  close(error?: unknown): void {
    this.#closed = true;
    this.peer.#failure ??= error;
    this.#release(systemError('ECONNRESET', 'write'));
    this.peer.#release(systemError('ECANCELED', 'write'));
    this.shutdown();
  }
}
