import { host } from '../core/host';
import type { Socket } from '../net/socket';
import { invalidType, nodeError } from '../node/errors';
import type { Done } from '../node/stream_base';
import { checkCharacters, checkUnsent, fields, fieldsOf, validateHeaderName, validateHeaderValue } from './headers';
import type { IncomingMessage } from './incoming';
import { initOutgoing, OutgoingMessage } from './outgoing';

export const statusTexts = host.nodeStatusTexts();

export class ServerResponse extends OutgoingMessage {
  declare req: IncomingMessage;
  declare statusCode: number;
  declare statusMessage: string | undefined;

  constructor(request: IncomingMessage) {
    super();
    answer(this, request);
  }

  override _implicitHeader(): void {
    this.writeHead(this.statusCode);
  }

  writeHead(given: number, reason?: string | object, more?: object): this {
    checkUnsent(this, 'write');
    const status = given | 0;
    if (status < 100 || status > 999)
      throw nodeError(RangeError, 'ERR_HTTP_INVALID_STATUS_CODE', `Invalid status code: ${given}`);
    this.statusCode = status;
    this.statusMessage = typeof reason === 'string' ? reason : this.statusMessage || statusTexts[status] || 'unknown';
    const headers = typeof reason === 'string' ? more : (more ?? reason);
    if (Array.isArray(headers)) {
      for (const [name] of fieldsOf(headers)) this.removeHeader(name);
      for (const [name, value] of fieldsOf(headers)) this.appendHeader(name, value);
    } else if (headers) {
      for (const [name, value] of fieldsOf(headers)) this.setHeader(name, value);
    }
    checkCharacters(this.statusMessage, 'statusMessage');
    if (status < 200 || status === 204 || status === 304) {
      this._hasBody = false;
      // Some clients would wait for the chunks.
      if (status >= 200 && this[fields]['transfer-encoding']) this.shouldKeepAlive = false;
    }
    this._storeHeader(`HTTP/1.1 ${status} ${this.statusMessage}\r\n`);
    return this;
  }

  /** Sends a response that comes before the real one. */
  _inform(status: number, headers: object, done?: Done): void {
    const lines = fieldsOf(headers).map(([name, value]) => {
      validateHeaderName(name);
      validateHeaderValue(name, value);
      return `${name}: ${[value].flat().join(', ')}\r\n`;
    });
    const head = `HTTP/1.1 ${status} ${statusTexts[status]}\r\n${lines.join('')}\r\n`;
    this.socket?.write(this._headerSent ? '' : head, 'latin1', done);
  }

  writeContinue(done?: Done): void {
    this._inform(100, {}, done);
  }

  writeProcessing(done?: Done): void {
    this._inform(102, {}, done);
  }

  writeEarlyHints(hints: { link?: string | string[] }, done?: Done): void {
    if (Object(hints) !== hints) throw invalidType('hints', 'object', hints);
    if (hints.link?.length) this._inform(103, hints, done);
  }

  assignSocket(socket: Socket): void {
    if (Reflect.get(socket, '_httpMessage'))
      throw nodeError(Error, 'ERR_HTTP_SOCKET_ASSIGNED', 'The socket already belongs to a response');
    socket.on('close', () => this.socket === socket && this._close());
    this._attach(socket);
  }

  detachSocket(socket: Socket): void {
    Object.assign(socket, { _httpMessage: null });
    this.socket = null;
  }
}

Object.assign(ServerResponse.prototype, { statusCode: 200, writeHeader: ServerResponse.prototype.writeHead });

function answer(response: ServerResponse, request: IncomingMessage): void {
  response.req = request;
  response.sendDate = true;
  response._hasBody = request.method !== 'HEAD';
  response.useChunkedEncodingByDefault = request.httpVersion !== '1.0';
}

export function initResponse(response: ServerResponse, request: IncomingMessage): void {
  initOutgoing(response);
  answer(response, request);
}
