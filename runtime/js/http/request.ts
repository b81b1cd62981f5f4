// As in workerd, a request has no mode, credentials or referrer, and options for them are ignored.

import { dictionary, internal } from '../core/idl';
import { type AbortSignal, isSignal, newSignal } from '../events';
import { parseURL } from '../url';
import { Body, type BodyInit, cloneBody, extract, hasBody, isImmutable, listIn, moveBody } from './body';
import { clientHeaders, clientProperties, clientSignal, nextClient } from './client';
import { type HeadersInit, listOf } from './headers';
import { host } from './host';
import { isToken } from './mime';
import { HostBody, type Payload } from './payload';

export type RequestInfo = Request | string | { toString(): string };

export interface RequestInit {
  body?: BodyInit | null;
  cache?: string;
  cf?: object;
  /** With 'manual', fetch doesn't decode the body. */
  encodeResponseBody?: string;
  headers?: HeadersInit;
  integrity?: string;
  method?: string;
  redirect?: string;
  signal?: AbortSignal | null;
}

/** The fields of a request. Those that are missing have their default. */
export interface RequestState {
  method: string;
  url: string;
  /** The number of the client's request, of which this may be a copy. */
  client?: number;
  cache?: string;
  cf?: object;
  undecoded?: boolean;
  redirect?: string;
  signal?: AbortSignal;
}

type Parts = [state: RequestState, content: Payload | null, list: string[] | (() => string[]), immutable: boolean];

export let isRequest: (value: unknown) => value is Request;
export let stateOf: (request: Request) => RequestState;

export function oneOf(name: string, given: string, ...values: string[]): string {
  const value = `${given}`;
  if (!values.includes(value)) throw new TypeError(`${name} is ${JSON.stringify(value)}: want one of ${values.join(', ')}`);
  return value;
}

/** Returns the canonical form of a URL. */
export function absoluteURL(given: unknown): string {
  const text = `${given as string}`;
  const url = parseURL(text);
  if (!url) throw new TypeError(`Invalid URL: ${text}: it must be complete, as in new URL("/path", request.url)`);
  return url.href;
}

function methodOf(given: string): string {
  const text = `${given}`;
  if (text === 'GET' || text === 'POST') return text;
  const method = text.toUpperCase();
  if (!isToken(text) || ['CONNECT', 'TRACE', 'TRACK'].includes(method)) {
    throw new TypeError(`a request can't have the method ${JSON.stringify(text)}`);
  }
  return method;
}

function configure(state: RequestState, init: RequestInit): void {
  const { cache, cf, encodeResponseBody, integrity, method, redirect, signal } = init;
  if (cache !== undefined) state.cache = oneOf('cache', cache, 'default', 'no-store', 'reload', 'no-cache', 'force-cache');
  if (cf !== undefined && cf !== null) state.cf = cf;
  if (encodeResponseBody !== undefined) {
    state.undecoded = oneOf('encodeResponseBody', encodeResponseBody, 'automatic', 'manual') === 'manual';
  }
  if (integrity) throw new TypeError("requests can't check their integrity: compare the result of crypto.subtle.digest");
  if (method !== undefined) state.method = methodOf(method);
  if (redirect !== undefined) state.redirect = oneOf('redirect', redirect, 'follow', 'manual', 'error');
  if (signal !== undefined && signal !== null && !isSignal(signal)) throw new TypeError('signal must be an AbortSignal');
  if (signal !== undefined) state.signal = signal ?? newSignal();
}

function partsOf(input: RequestInfo, options: RequestInit | null | undefined): Parts {
  const from = isRequest(input) ? input : undefined;
  const state: RequestState = from ? { ...stateOf(from) } : { method: 'GET', url: absoluteURL(input) };
  const init = dictionary('the options of a request', options);
  if (isRequest(init)) {
    const { url } = state; // reading its properties would make a signal
    Object.assign(state, stateOf(init), { url });
  } else {
    configure(state, init);
  }
  const { body, headers } = init;
  const list = headers !== undefined ? listOf(headers) : from ? listIn(from).slice() : [];
  const given = body !== undefined && body !== null;
  const moved = body === undefined && from !== undefined && hasBody(from); // as in workerd, null removes the body
  if ((given || moved) && (state.method === 'GET' || state.method === 'HEAD')) {
    throw new TypeError(`a ${state.method} request can't have a body: choose another method, such as POST`);
  }
  return [state, given ? extract(body, list) : moved ? moveBody(from) : null, list, false];
}

export class Request extends Body {
  readonly #state: RequestState;

  static {
    isRequest = (value): value is Request => typeof value === 'object' && value !== null && #state in value;
    stateOf = (request) => request.#state;
  }

  constructor(input: RequestInfo, init: RequestInit | null | undefined = undefined) {
    const parts = (input as unknown) === internal ? (init as unknown as Parts) : partsOf(input, init);
    super(internal, parts[1], parts[2], parts[3]);
    this.#state = parts[0];
  }

  get method(): string {
    return this.#state.method;
  }

  get url(): string {
    return this.#state.url;
  }

  get redirect(): string {
    return this.#state.redirect ?? 'follow';
  }

  get cache(): string | undefined {
    return this.#state.cache;
  }

  get integrity(): string {
    return '';
  }

  get keepalive(): boolean {
    return false;
  }

  get signal(): AbortSignal {
    const state = this.#state;
    state.signal ??= state.client === undefined ? newSignal() : clientSignal(state.client);
    return state.signal;
  }

  get cf(): object | undefined {
    const state = this.#state;
    if (state.client !== undefined) state.cf ??= clientProperties(state.client);
    return state.cf;
  }

  clone(): Request {
    return requestFrom([{ ...this.#state }, cloneBody(this), listIn(this).slice(), isImmutable(this)]);
  }
}

export function requestFrom(parts: Parts): Request {
  return new Request(internal, parts as RequestInit);
}

/** Returns the request that the run answers. */
export function incomingRequest(): Request {
  const head = host.httpRequest();
  const method = head[0];
  const client = nextClient();
  const content = head.length > 2 ? new HostBody(head[3]!, head[2]!) : method === 'GET' || method === 'HEAD' ? null : '';
  return requestFrom([{ method, url: head[1], client, redirect: 'manual' }, content, () => clientHeaders(client), true]);
}
