// The performance entries of the types http and net. They come from diagnostics channels, so apps without an observer don't pay.

import { internal } from '../core/idl';
import { now } from '../events/clock';
import { PerformanceEntry } from '../events/performance';
import type { Socket } from '../net/socket';
import diagnostics from '../node/diagnostics';
import type { ClientRequest } from '../nodehttp/client';
import type { IncomingMessage } from '../nodehttp/incoming';
import type { ServerResponse } from '../nodehttp/response';

type Deliver = (entry: PerformanceEntry) => void;

const timed = new Set<string>();

/** Delivers the entries of a type from now on. */
export function timeNetwork(type: string, deliver: Deliver): void {
  if (timed.has(type)) return;
  timed.add(type);
  if (type === 'http') timeRequests(deliver);
  if (type === 'net') timeConnections(deliver);
}

function timeRequests(deliver: Deliver): void {
  const starts = new WeakMap<object, { startTime: number; req: object }>();
  const begin = (request: object, req: object): unknown => starts.set(request, { startTime: now(), req });
  const end = (name: string, request: object, response: IncomingMessage | ServerResponse, headers: object): void => {
    const start = starts.get(request);
    if (!start) return; // the request is older than the observer
    const res = { statusCode: response.statusCode, statusMessage: response.statusMessage, headers };
    deliver(entryOf(name, 'http', start.startTime, { req: start.req, res }));
  };
  diagnostics.subscribe('http.server.request.start', ({ request }: { request: IncomingMessage }) =>
    begin(request, { method: request.method, url: request.url, headers: request.headers }),
  );
  diagnostics.subscribe('http.server.response.finish', ({ request, response }: { request: object; response: ServerResponse }) =>
    end('HttpRequest', request, response, response.getHeaders()),
  );
  diagnostics.subscribe('http.client.request.start', ({ request }: { request: ClientRequest }) => {
    const url = `${request.protocol}//${request.host}${request.path}`;
    begin(request, { method: request.method, url, headers: request.getHeaders() });
  });
  diagnostics.subscribe('http.client.response.finish', ({ request, response }: { request: object; response: IncomingMessage }) =>
    end('HttpClient', request, response, response.headers),
  );
}

function timeConnections(deliver: Deliver): void {
  diagnostics.subscribe('net.client.socket', ({ socket }: { socket: Socket }) => {
    const startTime = now();
    socket.once('connect', () => {
      // A connection to a path has no port, and gets no entry.
      if (socket.remotePort)
        deliver(entryOf('connect', 'net', startTime, { host: socket.remoteAddress, port: socket.remotePort }));
    });
  });
}

function entryOf(name: string, entryType: string, startTime: number, detail: object): PerformanceEntry {
  const properties = { name, entryType, startTime, duration: now() - startTime, detail };
  return Object.assign(new PerformanceEntry(internal, properties), { detail });
}
