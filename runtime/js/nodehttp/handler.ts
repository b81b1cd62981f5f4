// cloudflare:node, which lets a server of node:http answer the requests of the handler fetch.

import { nextTick } from '../core/ticks';
import { waitUntil } from '../core/run';
import { headerList, type Request, Response } from '../http';
import { hasNoBody } from '../http/response';
import { servers } from '../net/ports';
import { Socket } from '../net/socket';
import { type Chunk, callBack, joinAddress, joined, type Wire } from '../net/wire';
import { nodeError } from '../node/errors';
import { listen } from '../node/events';
import type { Done } from '../node/stream_base';
import { FixedLengthStream, IdentityTransformStream } from '../streams';
import { handled } from '../streams/promises';
import { URL } from '../url';
import { fields, valuesOf } from './headers';
import { beginMessage, connectionReset, endMessage, type IncomingMessage } from './incoming';
import type { ServerResponse } from './response';
import { announce, responseTo, Server } from './server';

/** Makes a Response of what a ServerResponse writes, which is only its body. */
class Answer implements Wire {
  readonly result = Promise.withResolvers<Response>();
  #begun = false;
  #writer: { write(chunk: Uint8Array): Promise<void>; close(): Promise<void>; abort(reason: unknown): Promise<void> } | undefined;

  constructor(private readonly response: ServerResponse) {}

  read(): void {}

  write(chunks: Chunk[], done: Done): void {
    const bytes = new Uint8Array(joined(chunks));
    try {
      if (!this.#begun && this.response._header) this.#begin(bytes);
    } catch (error) {
      this.result.reject(error);
    }
    if (this.#writer && bytes.length > 0) callBack(this.#writer.write(bytes), done);
    else done();
  }

  #begin(first: Uint8Array): void {
    this.#begun = true;
    const { statusCode: status, statusMessage: statusText, finished, _hasBody } = this.response;
    const headers = Object.values(this.response[fields]).flatMap(([name, value]) =>
      valuesOf(this.response, name, value).map((one) => [name, `${one}`]),
    );
    const [hasBody, length] = [_hasBody && !hasNoBody(status), Number(this.response.getHeader('content-length'))];
    const stream = finished || !hasBody ? undefined : length >= 0 ? new FixedLengthStream(length) : new IdentityTransformStream();
    const body = hasBody ? (stream?.readable ?? first) : null;
    this.result.resolve(new Response(body, { status, statusText, headers, encodeBody: 'manual' }));
    this.#writer = stream?.writable.getWriter();
  }

  shutdown(): void {
    if (this.#writer) handled(this.#writer.close()); // the reader gets the error
    this.#writer = undefined;
  }

  close(): void {
    if (this.response.writableFinished) {
      this.shutdown();
      return;
    }
    const reason = this.response.errored ?? new Error('the server has closed the connection before the end of its response');
    this.result.reject(reason);
    if (this.#writer) handled(this.#writer.abort(reason));
  }
}

function readBody(request: Request, message: IncomingMessage): void {
  const reader = request.body?.getReader();
  if (!reader) {
    endMessage(message, []);
    return;
  }
  if (!message.headers['content-length']) message.headers['transfer-encoding'] ??= 'chunked'; // parsers look for one of them
  message._readableState.readingMore = false;
  message._read = () =>
    callBack(reader.read(), (error, next) =>
      !next ? message.destroy(error) : next.done ? endMessage(message, []) : message.push(next.value),
    );
}

async function handleAsNodeRequest(
  to: number | { port: number },
  request: Request,
  env?: unknown,
  ctx?: unknown,
): Promise<Response> {
  const port = Number(typeof to === 'object' ? to.port : to);
  const server = servers.get(port);
  if (!(server instanceof Server))
    throw nodeError(
      Error,
      'ERR_INVALID_ARG_VALUE',
      `no server of node:http listens on port ${port}: call listen(${port}) at the top level`,
    );
  const url = new URL(request.url);
  const socket = Object.assign(new Socket({ highWaterMark: server._options.highWaterMark }), {
    server,
    encrypted: url.protocol === 'https:',
  });
  const head = {
    method: request.method,
    url: url.pathname + url.search,
    version: '1.1',
    headers: headerList(request.headers).slice(),
  };
  const message = Object.assign(beginMessage(new server._options.IncomingMessage(socket), head, server), {
    cloudflare: { env, ctx, cf: request.cf },
  });
  const response = Object.assign(responseTo(server, message), { _headerSent: true, sendDate: false });
  Object.defineProperty(response, 'chunkedEncoding', { get: () => false, set() {} });
  const [answer, closed] = [new Answer(response), Promise.withResolvers<void>()];
  socket._open(answer, `127.0.0.1:${port}`, joinAddress(request.headers.get('cf-connecting-ip') ?? '127.0.0.1', 0));
  socket.on('drain', () => response._drained()).on('error', answer.result.reject);
  socket.on('close', () => {
    if (!response.writableFinished) message.destroy(connectionReset('aborted'));
    nextTick(closed.resolve);
  });
  response.on('finish', () => socket.destroySoon()).assignSocket(socket);
  readBody(request, message);
  announce(server, socket, message, response);
  server.emit('request', message, response);
  if (!response.finished) listen(request.signal, 'abort', () => socket.destroy());
  waitUntil(closed.promise); // for the listeners of finish and close
  return await answer.result.promise;
}

function httpServerHandler(to: number | { port: number } | Server): object {
  if (to instanceof Server && !to.listening) to.listen();
  const target = to instanceof Server ? (to.address() as { port: number }) : to;
  return { fetch: (request: Request, env: unknown, ctx: unknown) => handleAsNodeRequest(target, request, env, ctx) };
}

export default { handleAsNodeRequest, httpServerHandler };
