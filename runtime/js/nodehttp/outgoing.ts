// A response of a server, or a request of a client. Middleware replaces its methods and reads its
// fields, so they have the names that Node.js uses.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import type { Socket } from '../net/socket';
import { encode } from '../node/encodings';
import { invalidType, nodeError, notImplemented } from '../node/errors';
import { initEmitter } from '../node/events';
import { type Done, highWaterMarks } from '../node/stream_base';
import { nullChunk } from '../node/stream_readable';
import { checkCharacters, type Field, fields, fieldsOf, validateHeaderName, valuesOf, WithHeaders } from './headers';

const waiting = Symbol('waiting');
const needsDrain = Symbol('needsDrain');
const counted = Symbol('counted');
const flushed = Symbol('flushed');

export class OutgoingMessage extends WithHeaders {
  declare socket: Socket | null;
  declare finished: boolean;
  declare writable: boolean;
  declare destroyed: boolean;
  declare closed: boolean;
  declare errored: unknown;
  declare chunkedEncoding: boolean;
  declare useChunkedEncodingByDefault: boolean;
  declare shouldKeepAlive: boolean;
  declare outputSize: number;
  /** The app sets it to get an error if the body doesn't have the length in the head. */
  declare strictContentLength?: boolean;
  /** The option rejectNonStandardBodyWrites. */
  declare _rejectsBody?: boolean;
  declare _headerSent: boolean;
  declare _hasBody: boolean;
  declare _contentLength: number | null;
  declare _trailer: string;
  /** What was written before there was a socket. */
  declare [waiting]: [Uint8Array, Done | undefined][];
  declare [needsDrain]: boolean;
  /** The bytes of the body so far, with strictContentLength. */
  declare [counted]?: number;
  declare [flushed]: boolean;

  constructor() {
    super();
    initOutgoing(this);
  }

  _implicitHeader(): void {
    throw notImplemented('_implicitHeader()');
  }

  /** Fixes the head, and decides how the end of the body is marked. A list gives the same headers in another order. */
  _storeHeader(start: string, list?: Field[]): void {
    const all = this[fields];
    let head = start;
    if (list) for (const field of list) head += linesOf(this, field);
    else for (const key in all) head += linesOf(this, all[key]);
    if (this.sendDate && !all.date) head += `Date: ${new Date().toUTCString()}\r\n`;
    const framing = frame(this);
    if (all.connection) this.shouldKeepAlive &&= !/\bclose\b/i.test(`${all.connection[1]}`);
    else if (!this._removedConnection) head += `Connection: ${this.shouldKeepAlive ? 'keep-alive' : 'close'}\r\n`;
    this._header = `${head}${framing}\r\n`;
  }

  _send(chunk: unknown, encoding?: string, done?: Done): boolean {
    return send(this, bytesOf(chunk, encoding), done);
  }

  flushHeaders(): void {
    if (!this._header) this._implicitHeader();
    send(this, nothing);
  }

  write(chunk: unknown, encoding?: string | Done, done?: Done): boolean {
    const hasRoom =
      typeof encoding === 'function' ? write(this, bytesOf(chunk), encoding) : write(this, bytesOf(chunk, encoding), done);
    this[needsDrain] ||= !hasRoom;
    return hasRoom;
  }

  addTrailers(trailers: object): void {
    this._trailer = '';
    for (const [name, value] of fieldsOf(trailers)) {
      validateHeaderName(name, 'Trailer name');
      checkCharacters(value, `trailer content ["${name}"]`);
      this._trailer += linesOf(this, [name, value]);
    }
  }

  end(chunk?: unknown, encoding?: unknown, last?: unknown): this {
    const done = [chunk, encoding, last].find((argument) => typeof argument === 'function') as Done | undefined;
    const bytes = chunk && chunk !== done ? bytesOf(chunk, encoding === done ? undefined : encoding) : nothing;
    if (this.finished) {
      if (bytes !== nothing) write(this, bytes, done);
      else if (this[flushed])
        done?.(nodeError(Error, 'ERR_STREAM_ALREADY_FINISHED', 'Cannot call end after a stream was finished'));
      else if (done) this.once('finish', done);
      return this;
    }
    if (this.strictContentLength) checkLength(this, bytes, true);
    if (!this._header) {
      this._contentLength = bytes.length;
      this._implicitHeader();
    }
    if (!this._hasBody && bytes !== nothing) checkUnwantedBody(this);
    if (done) this.once('finish', done);
    this.cork();
    if (this.chunkedEncoding) write(this, bytes);
    const rest = this.chunkedEncoding ? encode(`0\r\n${this._trailer}\r\n`, 'latin1') : this._hasBody ? bytes : nothing;
    this.finished = true;
    send(this, rest, (error) => {
      this[flushed] = !error;
      if (!error) this.emit('finish');
    });
    for (let corks = this.writableCorked; corks > 0; corks--) this.uncork();
    if (this.socket?.writable && this.writableLength === 0) this[flushed] = true; // the event follows in a tick
    return this;
  }

  /** Sends what has waited for a socket. */
  _attach(socket: Socket): void {
    this.socket = Object.assign(socket, { _httpMessage: this });
    this.emit('socket', socket);
    this.outputSize = 0;
    for (const [bytes, done] of this[waiting].splice(0)) socket.write(bytes, done);
    if (this[needsDrain] && !socket.writableNeedDrain) this._drained();
  }

  _drained(): void {
    if (!this.writableNeedDrain) return;
    this[needsDrain] = false;
    this.emit('drain');
  }

  _close(): void {
    if (this.closed) return;
    this.closed = this.destroyed = true;
    this.emit('close');
  }

  destroy(error?: unknown): this {
    if (this.destroyed) return this;
    this.destroyed = true;
    this.errored = error;
    withSocket(this, (socket) => socket.destroy(error));
    return this;
  }

  [Symbol.for('nodejs.rejection')](error: unknown): void {
    this.destroy(error);
  }

  setTimeout(milliseconds: number, callback?: Callback): this {
    if (callback) this.on('timeout', callback);
    withSocket(this, (socket) => socket.setTimeout(milliseconds));
    return this;
  }

  cork(): void {
    this.socket?.cork();
  }

  uncork(): void {
    this.socket?.uncork();
  }

  get connection(): Socket | null {
    return this.socket;
  }

  set connection(socket: Socket | null) {
    this.socket = socket;
  }

  get writableEnded(): boolean {
    return this.finished;
  }

  get writableFinished(): boolean {
    return this[flushed];
  }

  get writableNeedDrain(): boolean {
    return this[needsDrain] && !this.finished && !this.destroyed;
  }

  get writableLength(): number {
    return this.outputSize + (this.socket?._writableState?.length ?? 0);
  }

  get writableCorked(): number {
    return this.socket?._writableState?.corked ?? 0;
  }

  get writableHighWaterMark(): number {
    return this.socket?._writableState.highWaterMark ?? highWaterMarks.bytes;
  }

  get writableObjectMode(): boolean {
    return false;
  }
}

export function initOutgoing(message: OutgoingMessage): void {
  initEmitter(message);
  message[fields] = Object.create(null);
  message[waiting] = [];
  message.socket = message._header = message._contentLength = null;
  message.writable = message.useChunkedEncodingByDefault = message.shouldKeepAlive = message._hasBody = true;
  message.finished = message.destroyed = message.closed = message.chunkedEncoding = message.sendDate = false;
  message._headerSent = message[needsDrain] = message[flushed] = false;
  message.outputSize = 0;
  message._trailer = '';
}

const nothing: Uint8Array = new Uint8Array(0);
const lineEnd = encode('\r\n');

export function withSocket(message: OutgoingMessage, use: (socket: Socket) => unknown): void {
  if (message.socket) use(message.socket);
  else message.once('socket', use);
}

function linesOf(message: OutgoingMessage, { 0: name, 1: value }: Field): string {
  if (!Array.isArray(value)) return `${name}: ${value}\r\n`;
  let lines = '';
  for (const one of valuesOf(message, name, value)) lines += `${name}: ${one}\r\n`;
  return lines;
}

/** Returns the header that says where the body ends, unless the app has set one. */
function frame(message: OutgoingMessage): string {
  const all = message[fields];
  const isChunked = announcesChunks(message);
  if (all.trailer && !isChunked)
    throw nodeError(Error, 'ERR_HTTP_TRAILER_INVALID', 'Trailers are invalid with this transfer encoding');
  message.chunkedEncoding = isChunked && message._hasBody;
  if (all['transfer-encoding'] || all['content-length'] || !message._hasBody) return '';
  if (isChunked) return 'Transfer-Encoding: chunked\r\n';
  if (message.useChunkedEncodingByDefault && !message._removedContLen && message._contentLength !== null)
    return `Content-Length: ${message._contentLength}\r\n`;
  message.shouldKeepAlive = false;
  return '';
}

function announcesChunks(message: OutgoingMessage): boolean {
  const { 'transfer-encoding': coding, 'content-length': length, trailer } = message[fields];
  if (coding) return /\bchunked\b/i.test(`${coding[1]}`);
  if (length || !message._hasBody || !message.useChunkedEncodingByDefault || message._removedTE) return false;
  return message._contentLength === null || Boolean(message._removedContLen || trailer);
}

function checkUnwantedBody(message: OutgoingMessage): void {
  if (message._rejectsBody)
    throw nodeError(
      Error,
      'ERR_HTTP_BODY_NOT_ALLOWED',
      'Adding content for this request method or response status is not allowed.',
    );
}

function checkLength(message: OutgoingMessage, bytes: Uint8Array, isLast: boolean): void {
  const { 'content-length': field, 'transfer-encoding': coding } = message[fields];
  if (!field || coding || !message._hasBody) return;
  const [size, wanted] = [(message[counted] ?? 0) + bytes.length, Number(field[1])];
  if (size > wanted || (isLast && size < wanted))
    throw nodeError(Error, 'ERR_HTTP_CONTENT_LENGTH_MISMATCH', `The body has ${size} bytes, but Content-Length is ${wanted}`);
  message[counted] = size;
}

function bytesOf(chunk: unknown, encoding?: unknown): Uint8Array {
  if (typeof chunk === 'string') return encode(chunk, encoding || undefined);
  if (chunk instanceof Uint8Array) return chunk;
  throw chunk === null ? nullChunk() : invalidType('chunk', 'of type string or an instance of Buffer or Uint8Array', chunk);
}

/** Sends a part of the body, and reports whether there is room for more. */
function write(message: OutgoingMessage, bytes: Uint8Array, done?: Done): boolean {
  if (message.finished || message.destroyed) {
    const error = message.finished
      ? nodeError(Error, 'ERR_STREAM_WRITE_AFTER_END', 'write after end')
      : nodeError(Error, 'ERR_STREAM_DESTROYED', 'Cannot call write after a stream was destroyed');
    if (done) nextTick(() => done(error));
    if (!message.destroyed) nextTick(() => message.emit('error', error));
    return false;
  }
  if (message.strictContentLength) checkLength(message, bytes, false);
  if (!message._header) message._implicitHeader();
  if (!message._hasBody) {
    checkUnwantedBody(message);
    return send(message, nothing, done);
  }
  if (!message.chunkedEncoding || bytes.length === 0) return send(message, bytes, done);
  message.cork();
  send(message, encode(`${bytes.length.toString(16)}\r\n`));
  send(message, bytes);
  const hasRoom = send(message, lineEnd, done);
  message.uncork();
  return hasRoom;
}

function send(message: OutgoingMessage, bytes: Uint8Array, done?: Done): boolean {
  if (!message._headerSent && message._header) {
    message._headerSent = true;
    send(message, encode(message._header, 'latin1'));
  }
  const { socket } = message;
  if (socket) return socket.writable && socket.write(bytes, done);
  message[waiting].push([bytes, done]);
  message.outputSize += bytes.length;
  return message.outputSize < highWaterMarks.bytes;
}
