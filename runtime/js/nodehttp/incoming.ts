// A request that a server gets, or a response that a client gets.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import type { Socket } from '../net/socket';
import { nodeError } from '../node/errors';
import { Readable } from '../node/stream';
import type { Done } from '../node/stream_base';
import { initReadable, later } from '../node/stream_readable';
import type { Head } from './parser';

type Fields = Record<string, string | string[] | undefined>;

/** The settings of a server, or of a client's request, for the headers that arrive. */
export interface HeaderRules {
  maxHeadersCount: number | null;
  joinDuplicateHeaders: boolean | undefined;
}

export class IncomingMessage extends Readable {
  declare socket: Socket;
  declare method: string | null;
  declare url: string;
  declare statusCode: number | null;
  declare statusMessage: string | null;
  declare httpVersion: string | null;
  declare httpVersionMajor: number;
  declare httpVersionMinor: number;
  declare headers: Fields;
  declare rawHeaders: string[];
  declare trailers: Fields;
  declare rawTrailers: string[];
  declare complete: boolean;
  declare aborted: boolean;
  declare upgrade: boolean;
  declare joinDuplicateHeaders?: boolean;
  declare _consuming: boolean;

  constructor(socket: Socket) {
    super(later);
    initIncoming(this, socket);
  }

  get connection(): Socket {
    return this.socket;
  }

  set connection(socket: Socket) {
    this.socket = socket;
  }

  /** An old name, under which apps look for the properties of TLS. */
  get client(): Socket {
    return this.socket;
  }

  set client(value: unknown) {
    Object.defineProperty(this, 'client', { value, configurable: true, enumerable: true, writable: true });
  }

  get headersDistinct(): Fields {
    return distinct(this.rawHeaders);
  }

  get trailersDistinct(): Fields {
    return distinct(this.rawTrailers);
  }

  setTimeout(milliseconds: number, callback?: Callback): this {
    if (callback) this.on('timeout', callback);
    this.socket.setTimeout(milliseconds);
    return this;
  }

  override _read(): void {
    if (!this._consuming) this._readableState.readingMore = false;
    this._consuming = true;
    this.socket?.resume?.();
  }

  /** Discards the rest of the body. */
  _dump(): void {
    if (this._events?.data) this.removeAllListeners('data');
    this.resume();
  }

  override _destroy(error: unknown, done: Done): void {
    if (!this.complete || !this._readableState.endEmitted) {
      this.aborted = true;
      this.emit('aborted');
      // A server can still answer after it has left a loop over the body.
      if (!this.method || (error as Error | null)?.name !== 'AbortError') this.socket?.destroy?.(error);
    }
    if (error) nextTick(() => done(this.listenerCount('error') > 0 ? error : null));
    else done();
  }
}

export function initIncoming(message: IncomingMessage, socket: Socket): void {
  initReadable(message);
  message._readableState.readingMore = true; // only the app begins to read
  message._readableState.highWaterMark = socket?._readableState?.highWaterMark ?? message._readableState.highWaterMark;
  message.socket = socket;
  message.method = message.statusCode = message.statusMessage = message.httpVersion = null;
  message.url = '';
  message.headers = {};
  message.rawHeaders = [];
  message.trailers = {};
  message.rawTrailers = [];
  message.complete = message.aborted = message.upgrade = message._consuming = false;
}

/** Only the first value of these headers counts. */
const single = new Set(
  `age authorization content-length content-type etag expires from host if-modified-since if-unmodified-since
  last-modified location max-forwards proxy-authorization referer retry-after server user-agent`.match(/\S+/g)!,
);

function merged(list: string[], joinsAll?: boolean): Fields {
  const fields: Fields = {};
  for (let n = 0; n < list.length; n += 2) {
    const name = list[n].toLowerCase();
    const before = fields[name];
    if (name === 'set-cookie') fields[name] = [...(before ?? []), list[n + 1]];
    else if (typeof before !== 'string') fields[name] = list[n + 1];
    else if (joinsAll || !single.has(name)) fields[name] = before + (name === 'cookie' ? '; ' : ', ') + list[n + 1];
  }
  return fields;
}

function distinct(list: string[]): Fields {
  const fields: Fields = Object.create(null);
  for (let n = 0; n < list.length; n += 2)
    fields[list[n].toLowerCase()] = [...(fields[list[n].toLowerCase()] ?? []), list[n + 1]];
  return fields;
}

export function beginMessage(
  message: IncomingMessage,
  head: Partial<Head> & Pick<Head, 'version' | 'headers'>,
  { maxHeadersCount, joinDuplicateHeaders }: HeaderRules,
): IncomingMessage {
  if (joinDuplicateHeaders) message.joinDuplicateHeaders = true;
  message.httpVersion = head.version;
  message.httpVersionMajor = +head.version[0];
  message.httpVersionMinor = +head.version[2];
  message.rawHeaders = maxHeadersCount && maxHeadersCount > 0 ? head.headers.slice(0, maxHeadersCount << 1) : head.headers;
  message.headers = merged(message.rawHeaders, joinDuplicateHeaders);
  message.method = head.method ?? null;
  message.url = head.url ?? '';
  message.statusCode = head.status ?? null;
  message.statusMessage = head.status ? head.reason! : null;
  return message;
}

export function endMessage(message: IncomingMessage, trailers: string[]): void {
  if (trailers.length > 0)
    Object.assign(message, { rawTrailers: trailers, trailers: merged(trailers, message.joinDuplicateHeaders) });
  message.complete = true;
  message.push(null);
}

export const connectionReset = (message: string): Error => nodeError(Error, 'ECONNRESET', message);
