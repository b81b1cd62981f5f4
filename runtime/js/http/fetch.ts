// Requests to other servers, and to the other components of the app.

import { required } from '../core/idl';
import { type AbortSignal, onAbort } from '../events';
import { cancelStream } from '../streams';
import { parseURL } from '../url';
import { listIn, takeBody } from './body';
import { headerValue, indexOfName, removeHeader } from './headers';
import { host } from './host';
import { formatMediaType, parseMediaType } from './mime';
import { HostBody, isStream, type Payload, Uploading } from './payload';
import { Request, type RequestInfo, type RequestInit, stateOf } from './request';
import { hasNoBody, isRedirect, type Response, responseFrom } from './response';

const maxRedirects = 20;

/** One request in a chain of redirects. */
export interface Hop {
  method: string;
  url: string;
  list: string[];
  content: Payload | null;
  readonly component: string | undefined;
  readonly signal: AbortSignal | undefined;
  readonly undecoded: boolean;
  /** The header Host, if it differs from the URL. Only node:http can set it. */
  readonly site?: string;
}

export type Reply<Content = Payload> = [status: number, text: string, list: string[], body: Content, chain?: Uint8Array[]];

/** child/relatives.ts and net/websocket.ts replace these. */
export const fetching = {
  exchange: exchange as (hop: Hop) => Promise<Reply>,
  upgrade: (_url: string, _list: string[], _signal?: AbortSignal): Promise<Response> =>
    Promise.reject(new TypeError("fetch can't open a WebSocket unless the script mentions response.webSocket")),
};

export async function fetch(input: RequestInfo, init: RequestInit | undefined = undefined): Promise<Response> {
  required('fetch', arguments.length, 1);
  return await follow(new Request(input, init), undefined);
}

/** Sends a request to a component of the app, whatever its URL is. */
export function fetchComponent(component: string, request: Request): Promise<Response> {
  return follow(request, component);
}

function withoutFragment(url: string): string {
  return url.split('#', 1)[0]!;
}

function firstHop(request: Request, component: string | undefined): Hop {
  const { method, url, signal, cache, undecoded = false } = stateOf(request);
  const list = listIn(request).slice();

  if ((cache === 'no-store' || cache === 'no-cache' || cache === 'reload') && indexOfName(list, 'cache-control') < 0) {
    list.push('cache-control', 'no-cache');
  }
  return { method, url: withoutFragment(url), list, content: takeBody(request), component, signal, undecoded };
}

/** Sends a request, and follows its redirects. */
export async function follow(
  request: Request,
  component: string | undefined,
  send: typeof fetching.exchange = fetching.exchange,
): Promise<Response> {
  const hop = firstHop(request, component);
  if (headerValue(hop.list, 'upgrade')?.toLowerCase() === 'websocket') {
    if (component !== undefined) throw new TypeError("fetch can't open a WebSocket to a component: use its public address");
    return fetching.upgrade(hop.url, hop.list, hop.signal);
  }
  const { redirect = 'follow' } = stateOf(request);
  for (let redirects = 0; ; redirects++) {
    if (hop.signal?.aborted) {
      if (hop.content !== null && isStream(hop.content)) cancelStream(hop.content, hop.signal.reason).catch(() => {});
      throw hop.signal.reason;
    }
    if (redirects === 0 && component === undefined && hop.url.startsWith('data:')) return dataResponse(hop);
    const [status, statusText, list, body] = await send(hop);
    const location = isRedirect(status) && redirect !== 'manual' ? headerValue(list, 'location') : null;
    const empty = location !== null || hop.method === 'HEAD' || hasNoBody(status);
    const content = body instanceof HostBody && body.length === 0 ? '' : body;
    if (empty || content === '') discard(body);
    if (location === null) {
      const state = { status, statusText, url: hop.url, redirected: redirects > 0 };
      return responseFrom([state, empty ? null : content, list, true]);
    }
    if (redirect === 'error') throw new TypeError(`the server redirects with status ${status}, and redirect is "error"`);
    if (redirects === maxRedirects) throw new TypeError(`the request was redirected more than ${maxRedirects} times`);
    redirectTo(hop, status, location);
  }
}

function discard(body: Payload): void {
  if (body instanceof HostBody) body.cancel();
  else if (isStream(body)) cancelStream(body, undefined).catch(() => {}); // nobody wants its content
}

/** Sends one request, and returns its response. */
export async function exchange(hop: Hop): Promise<Reply<HostBody>> {
  const upload = hop.content === null ? undefined : new Uploading(hop.content);
  let body: HostBody | undefined;
  let unwatch: (() => void) | undefined;
  const closed = (): void => {
    unwatch?.();
    upload?.close(hop.signal?.reason);
  };
  try {
    const { method, url, list, undecoded, component, signal } = hop;
    const handle = host.httpPrepare(method, url, list, upload?.body, upload?.length ?? 0, undecoded, component, hop.site);
    body = new HostBody(handle, -1);
    body.closed = closed;
    if (signal) unwatch = onAbort(signal, () => body?.abort(signal.reason));
    const [status, text, length, received, ...chain] = await body.use(host.httpSend, () => false);
    body.length = length;
    return [status, text, received, body, chain];
  } catch (error) {
    if (!body) closed();
    throw upload ? upload.explain(error) : error;
  }
}

function redirectTo(hop: Hop, status: number, location: string): void {
  const url = parseURL(location, hop.url);
  if (!url || (url.protocol !== 'http:' && url.protocol !== 'https:')) {
    throw new TypeError(`the server redirects to ${JSON.stringify(location)}, which is not a URL of HTTP`);
  }
  if (status === 303 ? hop.method !== 'HEAD' : status <= 302 && hop.method === 'POST') {
    hop.method = 'GET';
    hop.content = null;
    for (const name of ['encoding', 'language', 'location', 'type']) removeHeader(hop.list, `content-${name}`);
  } else if (hop.content !== null && (hop.content instanceof HostBody || isStream(hop.content))) {
    throw new TypeError(`the server redirects with status ${status}, but a stream can't be sent again: send a string or bytes`);
  }
  if (url.origin !== parseURL(hop.url)?.origin) {
    removeHeader(hop.list, 'authorization');
    removeHeader(hop.list, 'cookie');
  }
  hop.url = withoutFragment(url.href);
}

function dataResponse({ method, url }: Hop): Response {
  const [text, content] = host.httpDataURL(url);
  const type = parseMediaType(text.startsWith(';') ? `text/plain${text}` : text);
  const list = ['content-type', type ? formatMediaType(type) : 'text/plain;charset=US-ASCII'];
  return responseFrom([{ status: 200, statusText: 'OK', url }, method === 'HEAD' ? null : content, list, true]);
}
