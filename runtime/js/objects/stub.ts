// Stubs call the methods of an object, or of an entrypoint of another script.

import { isLiteral } from '../bindings/serialize';
import { onAbort } from '../events';
import { fetchComponent, HostBody, Request, type RequestInfo, type RequestInit, type Response } from '../http';
import { listIn, takeBody } from '../http/body';
import { follow } from '../http/fetch';
import { headerValue } from '../http/headers';
import { requestFrom, stateOf } from '../http/request';
import { responseState } from '../http/response';
import { host } from './host';
import { linkedSocket } from './link';
import { asLiterals, decode, errorOf, Outgoing } from './message';
import { pipelined, remoteMember } from './pipeline';

/** Where the calls of a stub go. */
export interface Address {
  /** A binding with an id, and a service without one. */
  target: string;
  id?: string;
  name?: string;
  entrypoint?: string;
  props?: unknown;
  /** Why an earlier call has failed. Later ones might not follow it, so they fail, too. */
  broken?: unknown;
}

/** The value of a call. args is null for a property. */
export type CallValue = [method: string, args: unknown[] | null, entrypoint?: string, props?: unknown];
/** The value of a reply. */
export type ReplyValue = [succeeded: boolean, result: unknown];

const marks: Record<string, object | undefined> = {
  reset: { durableObjectReset: true },
  retryable: { retryable: true },
  overloaded: { overloaded: true },
};

function post(to: Address, value: CallValue, upgrade: boolean): ReturnType<typeof host.objectCall> {
  const out = value.length === 2 && value[1]?.every(isLiteral) ? undefined : new Outgoing(value);
  void out?.startStream();
  try {
    return host.objectCall(to.target, to.id, to.name, out ? out.text : asLiterals(value), upgrade);
  } catch (error) {
    host.objectUncall();
    throw error;
  }
}

async function call(to: Address, method: string, args: unknown[] | null, upgrade = false): Promise<unknown> {
  if (to.broken) throw to.broken;
  let reply: string | [string, number];
  try {
    reply = await post(to, to.id ? [method, args] : [method, args, to.entrypoint, to.props], upgrade);
  } catch (thrown) {
    const { code, message } = thrown as Error & { code: string };
    if (!marks[code]) throw thrown;
    const error = Object.assign(errorOf(message), marks[code]);
    if (to.id && code !== 'overloaded') to.broken = error;
    throw error;
  }
  const outcome = (typeof reply === 'string' ? decode(reply) : decodeWithRest(...reply)) as ReplyValue;
  const result = outcome[1];
  if (!outcome[0]) throw result instanceof Error ? Object.assign(result, { remote: true }) : result;
  if (method !== 'fetch' && typeof result === 'object' && result !== null) Object.defineProperty(result, dispose, disposer);
  return result;
}

/** Results can be declared with `using`, although they hold nothing of the callee. */
const dispose = (Symbol as { dispose?: symbol }).dispose ?? Symbol.for('Symbol.dispose');
const disposer = { value(): void {}, configurable: true, writable: true };

function decodeWithRest(text: string, rest: number): unknown {
  const [body, link] = host.objectOpen(rest);
  return decode(text, body ? new HostBody(body, -1) : undefined, link ? linkedSocket(link) : undefined);
}

export function asksForSocket(request: Request): boolean {
  return headerValue(listIn(request), 'upgrade')?.toLowerCase() === 'websocket';
}

/** Sends one request, until its signal is aborted. */
function exchange(to: Address, request: Request): Promise<Response> {
  const { signal } = stateOf(request);
  signal?.throwIfAborted();
  const response = call(to, 'fetch', [request], asksForSocket(request)) as Promise<Response>;
  if (!signal) return response;
  return new Promise((resolve, reject) => {
    const unwatch = onAbort(signal, () => reject(signal.reason));
    void response.then((late) => (signal.aborted ? late.body?.cancel() : resolve(late)), reject).finally(unwatch);
  });
}

async function fetchFrom(to: Address, request: Request): Promise<Response> {
  if (!to.id && !to.entrypoint && to.props === undefined && !asksForSocket(request)) return fetchComponent(to.target, request);
  if (stateOf(request).redirect === 'manual' || asksForSocket(request)) {
    const response = await exchange(to, request);
    responseState(response).url = request.url;
    return response;
  }
  let encoded: boolean | undefined;
  const response = await follow(request, to.target, async ({ method, url, list, content, signal }) => {
    const hop = await exchange(to, requestFrom([{ method, url, signal, cf: request.cf }, content, list, false]));
    ({ encoded } = responseState(hop));
    return [hop.status, hop.statusText, listIn(hop), takeBody(hop) ?? ''];
  });
  responseState(response).encoded = encoded;
  return response;
}

/** It is no private field, because packages wrap stubs in proxies. */
const address = Symbol('address');

export class Fetcher {
  declare readonly [address]: Address;

  constructor(to: Address) {
    Object.defineProperty(this, address, { value: to });
  }

  async fetch(input: RequestInfo, init?: RequestInit): Promise<Response> {
    return await fetchFrom(this[address], new Request(input, init));
  }
}

/** Returns a method. Awaiting it reads the property with that name. */
function member(to: Address, name: string): unknown {
  return remoteMember(
    (...args) => pipelined(call(to, name, args)),
    () => call(to, name, null),
  );
}

Object.setPrototypeOf(
  Fetcher.prototype,
  new Proxy(
    {},
    {
      get: (none, key, stub: Fetcher): unknown =>
        typeof key === 'symbol' || key in none || key === 'then' || key === 'toJSON'
          ? Reflect.get(none, key)
          : member(stub[address], key),
    },
  ),
);
