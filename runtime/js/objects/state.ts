// What the constructor of an object gets.

import { describe, report, summarize } from '../core/errors';
import { ExecutionContext } from '../core/run';
import type { WebSocket } from '../websocket/socket';
import { host } from './host';
import type { DurableObjectId } from './namespace';
import { inSection } from './sections';
import { acceptSocket, autoAnswered, listSockets, tagsOf } from './sockets';
import type { DurableObjectStorage } from './storage';

export class WebSocketRequestResponsePair {
  readonly request: string;
  readonly response: string;

  constructor(request: string, response: string) {
    this.request = `${request}`;
    this.response = `${response}`;
  }
}

/** Resets the object, whose state in memory may be incomplete. */
export function resetFor(error: unknown): never {
  report(error);
  return host.objectAbort(summarize(describe(error)));
}

export class DurableObjectState extends ExecutionContext {
  #eventTimeout: number | null = null;

  constructor(
    readonly id: DurableObjectId,
    readonly storage: DurableObjectStorage,
  ) {
    super();
  }

  blockConcurrencyWhile<T>(callback: () => T | Promise<T>): Promise<T> {
    if (typeof callback !== 'function') throw new TypeError('blockConcurrencyWhile needs a function');
    return inSection(() => Promise.try(callback).catch(resetFor) as Promise<T>);
  }

  abort(reason: unknown = 'Application called abort() to reset Durable Object.'): never {
    return host.objectAbort(`${reason as string}`);
  }

  acceptWebSocket(socket: WebSocket, tags?: string[]): void {
    acceptSocket(socket, tags);
  }

  getWebSockets(tag?: string): WebSocket[] {
    return listSockets(tag);
  }

  getTags(socket: WebSocket): string[] {
    return tagsOf(socket);
  }

  setWebSocketAutoResponse(pair?: WebSocketRequestResponsePair): void {
    host.acceptedAuto(pair ? [pair.request, pair.response] : []);
  }

  getWebSocketAutoResponse(): WebSocketRequestResponsePair | null {
    const texts = host.acceptedAuto();
    return texts ? new WebSocketRequestResponsePair(...texts) : null;
  }

  getWebSocketAutoResponseTimestamp(socket: WebSocket): Date | null {
    return autoAnswered(socket);
  }

  /** Nothing waits for the handler of a message, so it has no time to exceed. */
  setHibernatableWebSocketEventTimeout(milliseconds?: number): void {
    this.#eventTimeout = milliseconds || null;
  }

  getHibernatableWebSocketEventTimeout(): number | null {
    return this.#eventTimeout;
  }
}
