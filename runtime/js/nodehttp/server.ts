// Server of node:http. The node keeps slow and idle clients away, so most timeouts have no effect.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { initServer as initNetServer, Server as NetServer } from '../net/server';
import type { Socket } from '../net/socket';
import { Pipe } from '../net/wire';
import { wrap } from '../node/buffer';
import { checkFunction, invalidType, type NodeError, nodeError } from '../node/errors';
import { listen } from '../node/events';
import { soon } from '../node/tasks';
import { serverChannels } from './channels';
import { uniqueNames } from './headers';
import { beginMessage, connectionReset, endMessage, IncomingMessage } from './incoming';
import { type Head, type Listener, maxHeaderSize, Parser } from './parser';
import { ServerResponse, statusTexts } from './response';

interface Options {
  IncomingMessage: typeof IncomingMessage;
  ServerResponse: typeof ServerResponse;
  maxHeaderSize?: number;
  highWaterMark?: number;
  keepAliveTimeout?: number;
  headersTimeout?: number;
  requestTimeout?: number;
  joinDuplicateHeaders?: boolean;
  rejectNonStandardBodyWrites?: boolean;
  uniqueHeaders?: string[];
  shouldUpgradeCallback?(request: IncomingMessage): unknown;
}

export class Server extends NetServer {
  declare timeout: number;
  declare keepAliveTimeout: number;
  declare headersTimeout: number;
  declare requestTimeout: number;
  declare maxHeaderSize: number | undefined;
  declare maxHeadersCount: number | null;
  declare joinDuplicateHeaders: boolean | undefined;
  declare rejectNonStandardBodyWrites: boolean;
  declare shouldUpgradeCallback: (request: IncomingMessage) => unknown;
  declare _options: Options;
  /** The connections that speak HTTP. */
  declare _clients: Set<Client>;

  constructor(options?: Partial<Options> | Callback, requested?: Callback) {
    super();
    initServer(this, options, requested);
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
    for (const client of this._clients) if (client.isIdle) client.socket.destroy();
  }

  closeAllConnections(): void {
    for (const client of this._clients) client.socket.destroy();
  }

  [Symbol.for('nodejs.rejection')](error: unknown, event: string, ...args: unknown[]): void {
    if (event === 'request') answerFailure(args[1] as ServerResponse);
    else Reflect.get(NetServer.prototype, Symbol.for('nodejs.rejection')).call(this, error, event, ...args);
  }
}

export function initServer(server: Server, given?: Partial<Options> | Callback, requested?: Callback): void {
  if (given && Object(given) !== given) throw invalidType('options', 'object', given);
  const options = (typeof given === 'object' && given) || {};
  const { keepAliveTimeout = 5000, requestTimeout = 300_000, shouldUpgradeCallback = awaitsUpgrades } = options;
  checkFunction('options.shouldUpgradeCallback', shouldUpgradeCallback);
  initNetServer(server, { allowHalfOpen: true, highWaterMark: options.highWaterMark });
  server.timeout = 0;
  server.keepAliveTimeout = keepAliveTimeout;
  server.headersTimeout = options.headersTimeout ?? Math.min(60_000, requestTimeout);
  server.requestTimeout = requestTimeout;
  server.maxHeaderSize = options.maxHeaderSize;
  server.maxHeadersCount = null;
  server.joinDuplicateHeaders = options.joinDuplicateHeaders;
  server.rejectNonStandardBodyWrites = options.rejectNonStandardBodyWrites ?? false;
  server.shouldUpgradeCallback = shouldUpgradeCallback;
  server._options = { IncomingMessage, ServerResponse, ...options, uniqueHeaders: uniqueNames(options.uniqueHeaders) };
  server._clients = new Set();
  const listener = typeof given === 'function' ? given : requested;
  if (listener) server.on('request', listener);
  server.on('connection', (socket: Socket) => server._clients.add(new Client(server, socket)));
}

function awaitsUpgrades(this: Server): boolean {
  return this.listenerCount('upgrade') > 0;
}

/** Ends a response whose async listener has thrown. The headers were meant for another result. */
function answerFailure(response: ServerResponse): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  for (const name of response.getHeaderNames()) response.removeHeader(name);
  response.statusCode = 500;
  response.end(statusTexts[500]);
}

export function responseTo(server: Server, request: IncomingMessage): ServerResponse {
  const response = new server._options.ServerResponse(request);
  if (server._options.uniqueHeaders) response._uniqueHeaders = server._options.uniqueHeaders;
  if (server.rejectNonStandardBodyWrites) response._rejectsBody = true;
  return response;
}

/** Publishes a request before the server emits it, and the end of its response. */
export function announce(server: Server, socket: Socket, request: IncomingMessage, response: ServerResponse): void {
  const { created, start, finish } = serverChannels;
  if (created.hasSubscribers) created.publish({ request, response });
  if (start.hasSubscribers) start.publish({ request, response, socket, server });
  if (finish.hasSubscribers) response.on('finish', () => finish.publish({ request, response, socket, server }));
}

/** The parser needs bytes. */
function refuseEncoding(): never {
  throw nodeError(Error, 'ERR_HTTP_SOCKET_ENCODING', 'Changing the socket encoding is not allowed per RFC7230 Section 3.');
}

/** A connection. Its next request waits for the response to the previous one. */
class Client implements Listener {
  /** It is set until the request is read and answered. */
  request: IncomingMessage | undefined;
  /** The server was closed. */
  isLast = false;
  #failed = false;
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
      listen(socket, 'end', () => this.#left()),
      listen(socket, 'drain', () => this.#response?._drained()),
      listen(socket, 'timeout', () => this.#timedOut()),
      listen(socket, 'error', (error) => this.error(error)),
      listen(socket, 'close', () => {
        server._clients.delete(this);
        this.request?.destroy(connectionReset('aborted'));
        this.#response?._close();
      }),
    ];
    socket.setEncoding = refuseEncoding;
    if (server.timeout) socket.setTimeout(server.timeout);
  }

  get isIdle(): boolean {
    return !this.request && !this.#parser.hasBegun;
  }

  head(head: Head): void {
    const { server, socket } = this;
    const request = beginMessage(new server._options.IncomingMessage(socket), head, server);
    if (socket._handle?.tellsScheme) {
      const [scheme] = String(request.headers['x-forwarded-proto']).split(','); // the first is the client's
      Reflect.set(socket, 'encrypted', scheme.trim().toLowerCase() === 'https' || undefined);
    }
    if (head.method === 'CONNECT' || (head.upgrade && this.#upgrades(request))) {
      this.#handOver(request);
      return;
    }
    const response = responseTo(server, request);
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

  #upgrades(request: IncomingMessage): boolean {
    request.upgrade = true;
    try {
      request.upgrade = Boolean(this.server.shouldUpgradeCallback(request));
    } catch (error) {
      this.#parser.stop(); // no request exists that could take the body
      this.socket.destroy();
      throw error;
    }
    return request.upgrade;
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
    if (this.#failed) return; // the error comes again from the socket that it has destroyed
    this.#failed = true;
    if (this.server.emit('clientError', error, this.socket)) return;
    const status = (error as NodeError).code === 'HPE_HEADER_OVERFLOW' ? 431 : 400;
    if (this.socket.writable && !this.#response?._headerSent)
      this.socket.write(`HTTP/1.1 ${status} ${statusTexts[status]}\r\nConnection: close\r\n\r\n`);
    this.socket.destroy(error);
  }

  #answered(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = this;
    this.#response = undefined;
    if (request.complete) this.request = undefined;
    if (!request._consuming) request._dump();
    response.detachSocket(socket);
    // The node would keep its connection to a closed server. Other clients get the time that Node.js gives them.
    const closes = !response.shouldKeepAlive || (this.isLast && !(socket._handle instanceof Pipe));
    nextTick(() => {
      response._close();
      if (closes) return;
      if (this.isLast) socket.setTimeout(this.server.keepAliveTimeout);
      else if (socket.timeout) socket.setTimeout(this.server.timeout);
      this.#parser.paused = false;
      socket.resume();
      this.#parser.feed();
      if (socket._readableState.endEmitted) soon(() => this.#left());
    });
    if (closes) socket.end(() => socket.destroy());
  }

  /** Ends the connection of a client that sends no more. Node.js would have emitted a request that still waits. */
  #left(): void {
    if (this.#parser.paused && this.#parser.hasBegun) this.socket.setTimeout(this.server.keepAliveTimeout);
    else this.socket.end();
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
    Reflect.deleteProperty(socket, 'setEncoding');
    socket._readableState.flowing = null;
    request.upgrade = true;
    endMessage(request, []);
    if (!server.emit(request.method === 'CONNECT' ? 'connect' : 'upgrade', request, socket, wrap(this.#parser.stop())))
      socket.destroy();
  }
}
