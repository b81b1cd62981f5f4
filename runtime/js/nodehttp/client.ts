import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { checkTimeout, portOf, type Socket } from '../net/socket';
import { Buffer, wrap } from '../node/buffer';
import { abortError, checkString, invalidType, nodeError } from '../node/errors';
import { listen } from '../node/events';
import { urlToHttpOptions } from '../node/url';
import { URL } from '../url';
import { type Agent, type AgentOptions, obtain } from './agent';
import { clientChannels } from './channels';
import { checkUnsent, type Field, fields, fieldsOf, uniqueNames, validateHeaderName } from './headers';
import { beginMessage, connectionReset, endMessage, IncomingMessage } from './incoming';
import { OutgoingMessage, withSocket } from './outgoing';
import { type Head, Parser } from './parser';

export interface RequestOptions extends AgentOptions {
  protocol?: string;
  hostname?: string;
  defaultPort?: number;
  method?: string;
  headers?: object;
  auth?: string;
  setHost?: boolean;
  setDefaultHeaders?: boolean;
  maxHeaderSize?: number;
  insecureHTTPParser?: boolean;
  joinDuplicateHeaders?: boolean;
  uniqueHeaders?: string[];
  agent?: Agent | false;
  createConnection?: Callback;
  _defaultAgent: Agent;
}

/** Returns the options and the callback in the arguments of request. */
export function optionsOf(args: unknown[], _defaultAgent: Agent): [RequestOptions, Callback | undefined] {
  const parts = args.map((one) =>
    typeof one === 'string' || one instanceof URL
      ? { ...(typeof one === 'object' && one), ...urlToHttpOptions(new URL(`${one}`)) }
      : one,
  );
  const options = Object.assign({ _defaultAgent }, ...parts.filter((part) => typeof part === 'object'));
  return [options, args.find((one) => typeof one === 'function') as Callback];
}

export class ClientRequest extends OutgoingMessage {
  readonly agent: Agent | undefined;
  readonly protocol: string;
  readonly method: string;
  readonly host: string;
  readonly reusedSocket = false;
  res: IncomingMessage | null = null;
  aborted = false;
  maxHeadersCount: number | null = null;
  joinDuplicateHeaders: boolean | undefined;
  /** The headers, if the app has given them as a list. Their order counts until the app changes one. */
  #listed: { list: Field[]; summary: string } | undefined;
  readonly #parser: Parser;
  #path = '';
  #timedOut = false;
  #stops: (() => void)[] = [];
  #failed = false;
  /** The app has aborted the request before it had a socket, so it expects no error for that. */
  #withdrawn = false;

  constructor(options: RequestOptions, responded?: Callback) {
    super();
    const { _defaultAgent: usual, signal } = options;
    this.agent = options.agent || (options.createConnection ? undefined : usual);
    this.protocol = options.protocol || usual.protocol;
    this.host = options.hostname || options.host || 'localhost';
    this.path = options.path || '/';
    checkString('options.method', options.method ?? '');
    this.method = options.method?.toUpperCase() || 'GET';
    this.#check(usual);
    if (options.timeout !== undefined) checkTimeout('timeout', options.timeout);
    this.joinDuplicateHeaders = options.joinDuplicateHeaders;
    this._uniqueHeaders = uniqueNames(options.uniqueHeaders);
    this.useChunkedEncodingByDefault = !['GET', 'HEAD', 'DELETE', 'OPTIONS', 'TRACE', 'CONNECT'].includes(this.method);
    this.shouldKeepAlive = false;
    const port = this.#setHeaders(options);
    this.#parser = new Parser(
      {
        head: (head) => this.#receive(head),
        body: (chunk) => void (this.res!.push(chunk) || this.socket!.pause()),
        end: (trailers) => this.#complete(trailers),
        error: (error) => {
          if (options.insecureHTTPParser) (error as Error).message += '; wasmatrix lacks insecureHTTPParser';
          this.socket!.destroy(error);
        },
      },
      true,
      options.maxHeaderSize,
    );
    if (responded) this.once('response', responded);
    const timeout = options.timeout ?? this.agent?.options?.timeout;
    if (timeout) super.setTimeout(timeout);
    if (signal?.aborted) this.destroy(abortError(signal));
    else if (signal)
      this.once(
        'close',
        listen(signal, 'abort', () => this.destroy(abortError(signal))),
      );
    if (this.hasHeader('expect')) this.flushHeaders();
    const switches = this.hasHeader('upgrade') || this.path[0] !== '/';
    const target = { ...options, host: this.host, port, switches, signal: undefined, secureEndpoint: this.protocol === 'https:' };
    if (this.agent) this.agent.addRequest(this, target);
    else
      obtain(options.createConnection!, { ...target, path: options.socketPath }, (error, socket) => this.onSocket(socket, error));
    clientChannels.created.publish({ request: this });
  }

  get path(): string {
    return this.#path;
  }

  /** Proxies assign it later, and a line break would then add headers. */
  set path(path: string) {
    if (/[^!-\xff]/.test(path))
      throw nodeError(TypeError, 'ERR_UNESCAPED_CHARACTERS', 'Request path contains unescaped characters');
    this.#path = path;
  }

  #check(usual: Agent): void {
    if (this.agent && typeof this.agent.addRequest !== 'function')
      throw invalidType('options.agent', 'one of Agent-like Object, undefined, or false', this.agent);
    checkString('options.hostname', this.host);
    validateHeaderName(this.method, 'Method');
    if (/[\s/?#@\\]/.test(this.host))
      throw nodeError(TypeError, 'ERR_INVALID_CHAR', `Invalid character in host ${JSON.stringify(this.host)}`);
    // The agents of proxies have a getter, which looks for Node's own files in the stack.
    const expected = Object.getOwnPropertyDescriptor(this.agent ?? {}, 'protocol')?.value ?? usual.protocol;
    if (this.protocol !== expected)
      throw nodeError(TypeError, 'ERR_INVALID_PROTOCOL', `Protocol "${this.protocol}" not supported. Expected "${expected}"`);
  }

  /** Returns the port. */
  #setHeaders({
    headers,
    auth,
    setDefaultHeaders = true,
    setHost = setDefaultHeaders,
    port: given,
    defaultPort,
  }: RequestOptions): number {
    const usualPort = defaultPort ?? (this.protocol === 'https:' ? 443 : 80);
    const port = portOf(given || usualPort);
    if (!setDefaultHeaders) this._removedConnection = this._removedContLen = this._removedTE = true;
    const list = [...fieldsOf(headers ?? {})];
    for (const [name, value] of list) this[Array.isArray(headers) ? 'appendHeader' : 'setHeader'](name, value);
    const addDefault = (name: string, value: string): void => {
      if (this.hasHeader(name)) return;
      this.setHeader(name, value);
      list.push([name, value]);
    };
    const site = /^(?!\[).*:.*:/.test(this.host) ? `[${this.host}]` : this.host;
    const omitsPort = port === usualPort && (this.agent || defaultPort); // in Node.js, only agents know the usual port
    if (setHost !== false) addDefault('Host', omitsPort ? site : `${site}:${port}`);
    if (auth) addDefault('Authorization', `Basic ${Buffer.from(auth).toString('base64')}`);
    if (Array.isArray(headers)) this.#listed = { list, summary: this.#summary() };
    return port;
  }

  #summary(): string {
    return Object.values(this[fields]).join('\n');
  }

  override _implicitHeader(): void {
    checkUnsent(this, 'render');
    const isAsListed = this.#listed && this.#listed.summary === this.#summary();
    this._storeHeader(`${this.method} ${this.path} HTTP/1.1\r\n`, isAsListed ? this.#listed?.list : undefined);
    if (clientChannels.start.hasSubscribers) nextTick(() => clientChannels.start.publish({ request: this }));
  }

  onSocket(socket: Socket | undefined, error?: unknown): void {
    if (!socket) {
      nextTick(() => this.#closed(error));
      return;
    }
    if (this.destroyed) socket.destroy();
    this.#stops = [
      listen(socket, 'error', (failure) => this.#fail(failure)),
      listen(socket, 'close', () => this.#closed(this.errored)),
      listen(socket, 'drain', () => this._drained()),
      listen(socket, 'timeout', () => this.destroyed || this.#timeOut()),
      listen(socket, 'end', () => {
        this.#parser.finish();
        socket.destroy();
      }),
    ];
    nextTick(() => {
      if (this.closed || this.destroyed) return void socket.destroy(this.errored);
      this.#stops.push(listen(socket, 'data', (chunk) => this.#parser.feed(chunk)));
      this._attach(socket);
    });
  }

  /** As in Node.js, the request gets this event only once. */
  #timeOut(): void {
    if (!this.#timedOut) this.emit('timeout');
    this.#timedOut = true;
    this.res?.emit('timeout');
  }

  #receive(head: Head): void {
    const [socket, status] = [this.socket!, head.status!];
    const response = Object.assign(beginMessage(new IncomingMessage(socket), head, this), { req: this });
    if (this.method === 'CONNECT' || (status === 101 && head.upgrade)) {
      this.#handOver(socket, response);
      return;
    }
    if (this.method === 'HEAD' || status < 200 || status === 204 || status === 304) head.length = 0;
    if (status === 100) this.emit('continue');
    if (status < 200) {
      this.emit('information', response);
      return;
    }
    this.res = response;
    clientChannels.finish.publish({ request: this, response });
    response.on('end', () => (this.writableFinished ? socket.destroy() : this.once('finish', () => socket.destroy())));
    if (!this.emit('response', response)) response._dump();
  }

  #complete(trailers: string[]): void {
    if (!this.res) return;
    this.#parser.stop();
    endMessage(this.res, trailers);
    this.socket!.resume();
  }

  /** Gives the socket to the app, for another protocol. */
  #handOver(socket: Socket, response: IncomingMessage): void {
    const event = this.method === 'CONNECT' ? 'connect' : 'upgrade';
    const rest = wrap(this.#parser.stop());
    this.res = Object.assign(response, { upgrade: true });
    endMessage(response, []);
    for (const stop of this.#stops) stop();
    socket._readableState.flowing = null;
    Object.assign(socket, { _httpMessage: null }).emit('agentRemove');
    if (!this.emit(event, response, socket, rest)) socket.destroy();
    this._close();
  }

  #fail(error: unknown): void {
    if (this.#failed) return;
    this.#failed = true;
    clientChannels.error.publish({ request: this, error });
    this.emit('error', error);
  }

  #closed(reason: unknown): void {
    if (!this.res && (reason || !this.#withdrawn)) this.#fail(reason ?? connectionReset('socket hang up'));
    else if (this.res && !this.res.complete) this.res.destroy(connectionReset('aborted'));
    this._close();
  }

  override destroy(error?: unknown): this {
    this.#parser.stop();
    this.res?._dump();
    return super.destroy(error);
  }

  override setTimeout(milliseconds: number, callback?: Callback): this {
    checkTimeout('msecs', milliseconds);
    if (callback) this.on('timeout', callback);
    withSocket(this, (socket) => {
      // The option timeout is the limit for connecting.
      if (socket.connecting && socket.timeout) socket.once('connect', () => socket.setTimeout(milliseconds));
      else socket.setTimeout(milliseconds);
    });
    return this;
  }

  clearTimeout(): void {
    this.setTimeout(0);
  }

  abort(): void {
    if (!this.aborted) nextTick(() => this.emit('abort'));
    this.aborted = true;
    this.#withdrawn ||= !this.socket;
    this.destroy();
  }

  // All connections of the host have these two options.
  setNoDelay(): void {}
  setSocketKeepAlive(): void {}
}
