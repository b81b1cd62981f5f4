// cloudflare:sockets.

import { host } from '../core/host';
import { bytesOf } from '../core/idl';
import { oneOf } from '../http/request';
import { hold } from '../process/alive';
import { byteStream, type ReadableStream, WritableStream } from '../streams';
import { handled } from '../streams/promises';
import { Connection, joinAddress, splitAddress } from './wire';

interface Options {
  secureTransport?: string;
  allowHalfOpen?: boolean;
}

class Socket {
  readonly readable: ReadableStream<Uint8Array>;
  readonly writable: WritableStream<unknown>;
  readonly opened: Promise<object>;
  readonly closed: Promise<void>;
  readonly secureTransport: string;
  upgraded = false;
  readonly #connection: Connection;
  readonly #address: string;
  readonly #halfOpen: boolean;
  readonly #ending = Promise.withResolvers<void>();
  #openSides = 2;

  constructor(connection: Connection, address: string, options: Options, serverName = splitAddress(address).address) {
    [this.#connection, this.#address, this.#halfOpen] = [connection, address, Boolean(options.allowHalfOpen)];
    this.secureTransport = options.secureTransport ?? 'off';
    const ready: Promise<unknown> = this.secureTransport === 'on' ? connection.startTLS({ serverName }) : connection.opened;
    this.opened = this.#watch(ready).then(() => ({ remoteAddress: address, localAddress: null }));
    this.closed = this.#ending.promise;
    handled(this.opened);
    handled(this.closed);
    hold(this, true);
    this.readable = byteStream({ pull: () => this.#read(), cancel: () => this.#endSide() });
    this.writable = new WritableStream({
      write: (chunk: unknown) => {
        if (this.#openSides <= 0) throw new TypeError('This socket has been closed.');
        const data = typeof chunk === 'string' ? chunk : bytesOf('a chunk', chunk);
        return this.#watch(connection.send((handle) => host.netWrite(handle, [data])));
      },
      close: () => this.#openSides > 0 && this.#watch(connection.send(host.netShutdown)).then(() => this.#endSide()),
      abort: () => this.#end(),
    });
  }

  async #read(): Promise<Uint8Array | undefined> {
    if (this.#openSides <= 0) return undefined;
    const chunk = await this.#watch(this.#connection.receive(host.netRead));
    if (chunk === null && this.#halfOpen) this.#endSide();
    else if (chunk === null) void this.close();
    return chunk ?? undefined;
  }

  /** Ends the socket if an operation fails, unless it fails because the socket was closed. */
  async #watch<T>(operation: Promise<T>): Promise<T | undefined> {
    try {
      return await operation;
    } catch (error) {
      if (this.#openSides <= 0) return await this.closed.then(() => undefined);
      this.#ending.reject(error);
      this.#end();
      throw error;
    }
  }

  #endSide(): void {
    if (--this.#openSides === 0) this.#end();
  }

  #end(): void {
    this.#openSides = 0;
    hold(this, false);
    if (!this.upgraded) this.#connection.close();
    this.#ending.resolve();
  }

  /** Closes the socket after the write that is in progress. */
  async close(): Promise<void> {
    await Promise.allSettled([this.#connection.send(async () => {})]);
    this.#end();
  }

  startTls(options?: { expectedServerHostname?: string }): Socket {
    if (this.secureTransport !== 'starttls')
      throw new TypeError("The `secureTransport` socket option must be set to 'starttls' for startTls to be used.");
    if (this.upgraded) throw new TypeError('startTls has already been called on this socket.');
    this.upgraded = true;
    this.#end();
    return new Socket(
      this.#connection,
      this.#address,
      { secureTransport: 'on', allowHalfOpen: this.#halfOpen },
      options?.expectedServerHostname,
    );
  }
}

export function connect(to: string | { hostname: string; port: number }, options: Options = {}): Socket {
  const address = typeof to === 'string' ? to : joinAddress(to.hostname, to.port);
  if (!/.:\d+$/.test(address)) throw new TypeError(`the address is ${JSON.stringify(address)}: want HOST:PORT`);
  oneOf('secureTransport', options.secureTransport ?? 'off', 'off', 'on', 'starttls');
  return new Socket(new Connection(address), address, options);
}

export default { connect };
