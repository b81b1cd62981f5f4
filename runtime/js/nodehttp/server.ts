// Server of node:http. The node keeps slow and idle clients away, so most timeouts have no effect.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { Server as NetServer } from '../net/server';
import type { Socket } from '../net/socket';
import { wrap } from '../node/buffer';
import { invalidType, type NodeError } from '../node/errors';
import { listen } from '../node/events';
import { serverChannels } from './channels';
import { beginMessage, connectionReset, endMessage, IncomingMessage } from './incoming';
import { type Head, type Listener, maxHeaderSize, Parser } from './parser';
import { ServerResponse, statusTexts } from './response';

interface Options {
  IncomingMessage: typeof IncomingMessage;
  ServerResponse: typeof ServerResponse;
  maxHeaderSize?: number;
}

export class Server extends NetServer {
  timeout = 0;
  keepAliveTimeout = 5000;
  headersTimeout = 60_000;
  requestTimeout = 300_000;
  maxHeaderSize: number | undefined;
  readonly _options: Options;
  /** The connections that speak HTTP. */
  readonly _clients = new Set<Client>();

  constructor(options?: Partial<Options> | Callback, requested?: Callback) {
    super({ allowHalfOpen: true });
    if (options && Object(options) !== options) throw invalidType('options', 'object', options);
    this._options = { IncomingMessage, ServerResponse, ...(typeof options === 'object' && options) };
    this.maxHeaderSize = this._options.maxHeaderSize;
    const listener = typeof options === 'function' ? options : requested;
    if (listener) this.on('request', listener);
    this.on('connection', (socket: Socket) => this._clients.add(new Client(this, socket)));
  }

  setTimeout(milliseconds: number, callback?: Callback): this {
    this.timeout = milliseconds;
    return callback ? this.on('timeout', callback) : this;
  }

  override close(closed?: Callback): this {
    this.closeIdleConnections();
    for (const client of this._clients) client.isLast = true;
    return super.close(closed);
  }

  closeIdleConnections(): void {
    for (const client of this._clients) if (!client.request) client.socket.destroy();
  }

  closeAllConnections(): void {
    for (const client of this._clients) client.socket.destroy();
  }
}

/** Publishes a request before the server emits it, and the end of its response. */
export function announce(server: Server, socket: Socket, request: IncomingMessage, response: ServerResponse): void {
  const { created, start, finish } = serverChannels;
  if (created.hasSubscribers) created.publish({ request, response });
  if (start.hasSubscribers) start.publish({ request, response, socket, server });
  if (finish.hasSubscribers) response.on('finish', () => finish.publish({ request, response, socket, server }));
}

/** A connection. Its next request waits for the response to the previous one. */
class Client implements Listener {
  /** It is set until the request is read and answered. */
  request: IncomingMessage | undefined;
  isLast = false;
  #response: ServerResponse | undefined;
  readonly #parser: Parser;
  readonly #stops: (() => void)[];

  constructor(
    readonly server: Server,
    readonly socket: Socket,
  ) {
    const parser = new Parser(this, false, server.maxHeaderSize || undefined);
    this.#parser = parser;
    this.#stops = [
      listen(socket, 'data', (chunk) => {
        parser.feed(chunk);
        if (parser.paused && parser.buffered > maxHeaderSize()) socket.pause();
      }),
      listen(socket, 'end', () => socket.end()),
      listen(socket, 'drain', () => this.#response?._drained()),
      listen(socket, 'timeout', () => this.#timedOut()),
      listen(socket, 'error', (error) => server.emit('clientError', error, socket)),
      listen(socket, 'close', () => {
        server._clients.delete(this);
        this.request?.destroy(connectionReset('aborted'));
        this.#response?._close();
      }),
    ];
    if (server.timeout) socket.setTimeout(server.timeout);
  }

  head(head: Head): void {
    const { server, socket } = this;
    const request = beginMessage(new server._options.IncomingMessage(socket), head);
    if (socket._handle?.tellsScheme) {
      const [scheme] = String(request.headers['x-forwarded-proto']).split(','); // the first is the client's
      Reflect.set(socket, 'encrypted', scheme.trim().toLowerCase() === 'https' || undefined);
    }
    if (head.method === 'CONNECT' || (head.upgrade && server.listenerCount('upgrade') > 0)) {
      this.#handOver(request);
      return;
    }
    const response = new server._options.ServerResponse(request);
    this.request = request;
    this.#response = response;
    response.shouldKeepAlive = head.keepAlive;
    announce(server, socket, request, response);
    response.on('finish', () => this.#answered(request, response));
    response._attach(socket);
    const { expect } = request.headers;
    if (expect === undefined) {
      server.emit('request', request, response);
    } else if (!/^100-continue$/i.test(expect as string)) {
      if (!server.emit('checkExpectation', request, response)) response.writeHead(417).end();
    } else if (!server.emit('checkContinue', request, response)) {
      response.writeContinue();
      server.emit('request', request, response);
    }
  }

  body(chunk: Uint8Array): void {
    if (!this.request!.push(chunk) && !this.request!.destroyed) this.socket.pause();
  }

  end(trailers: string[]): void {
    endMessage(this.request!, trailers);
    if (this.#response) this.#parser.paused = true;
    else this.request = undefined;
    this.socket.resume(); // to notice a client that leaves
  }

  error(error: unknown): void {
    if (this.server.emit('clientError', error, this.socket)) return;
    const status = (error as NodeError).code === 'HPE_HEADER_OVERFLOW' ? 431 : 400;
    if (this.socket.writable && !this.#response?._headerSent)
      this.socket.write(`HTTP/1.1 ${status} ${statusTexts[status]}\r\nConnection: close\r\n\r\n`);
    this.socket.destroy();
  }

  #answered(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = this;
    this.#response = undefined;
    if (request.complete) this.request = undefined;
    if (!request._consuming) request._dump();
    response.detachSocket(socket);
    nextTick(() => {
      response._close();
      if (this.isLast || !response.shouldKeepAlive) return void socket.end(() => socket.destroy());
      if (socket.timeout) socket.setTimeout(this.server.timeout);
      this.#parser.paused = false;
      socket.resume();
      this.#parser.feed();
    });
  }

  #timedOut(): void {
    const told = [this.request?.complete ? undefined : this.request, this.#response, this.server];
    if (!told.map((each) => each?.emit('timeout', this.socket)).includes(true)) this.socket.destroy();
  }

  /** Gives the socket to the app, for another protocol. */
  #handOver(request: IncomingMessage): void {
    const { server, socket } = this;
    for (const stop of this.#stops) stop();
    server._clients.delete(this);
    socket._readableState.flowing = null;
    request.upgrade = true;
    endMessage(request, []);
    if (!server.emit(request.method === 'CONNECT' ? 'connect' : 'upgrade', request, socket, wrap(this.#parser.stop())))
      socket.destroy();
  }
}
