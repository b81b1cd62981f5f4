// Lets the fetch of a process reach its own servers, and those of its parent and children.

import type { Callback } from '../core/context';
import { loadModule } from '../core/modules';
import { Request, Response } from '../http';
import { listIn, takeBody } from '../http/body';
import type { Hop, Reply } from '../http/fetch';
import { hasNoBody, receivedResponse } from '../http/response';
import { servers } from '../net/ports';
import type { Readable, Writable } from '../node/stream';
import type { URL } from '../url';
import handler from './handler';

export async function exchangeInProcess(hop: Hop, url: URL): Promise<Reply> {
  const port = Number(url.port || 80);
  const { headers, body } = receivedResponse(200, hop.list, hop.content);
  const request = new Request(hop.url, { method: hop.method, headers, body, signal: hop.signal });
  request.headers.set('host', url.host);
  request.headers.delete('accept-encoding');
  const answer = servers.has(port) ? handler.handleAsNodeRequest(port, request) : askRelative(request);
  const response = await answer.catch((error) => {
    throw hop.signal?.aborted ? hop.signal.reason : error;
  });
  return [response.status, response.statusText, listIn(response), takeBody(response) ?? ''];
}

/** Sends a request with node:http, whose sockets reach the other guests of the process. */
function askRelative(request: Request): Promise<Response> {
  const http = loadModule('node:http') as Record<string, Callback>;
  const { Readable: streams, pipeline } = loadModule('node:stream') as { Readable: Record<string, Callback>; pipeline: Callback };
  const { promise, resolve, reject } = Promise.withResolvers<Response>();
  const options = { method: request.method, headers: Object.fromEntries(request.headers), signal: request.signal };
  const outgoing = http.request(
    request.url,
    options,
    (incoming: Readable & { statusCode: number; statusMessage: string; rawHeaders: string[] }) => {
      const { statusCode: status, statusMessage: statusText, rawHeaders } = incoming;
      const headers = rawHeaders.flatMap((name, n) => (n % 2 === 0 ? [[name, rawHeaders[n + 1]]] : []));
      const body = hasNoBody(status) ? void incoming.resume() : streams.toWeb(incoming);
      resolve(Promise.try(() => new Response(body as never, { status, statusText, headers })));
    },
  ) as Writable;
  outgoing.on('error', reject);
  if (request.body) pipeline(streams.fromWeb(request.body), outgoing, (error: unknown) => error && reject(error));
  else outgoing.end();
  return promise;
}
