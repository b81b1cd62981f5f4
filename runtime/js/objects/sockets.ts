// The WebSockets of an object or an entrypoint. The node keeps those that hibernate, with their
// tags and attachments. They get an instance of WebSocket when the object asks for them.

import { deserialize, serialize } from '../bindings/serialize';
import { report } from '../core/errors';
import { internal } from '../core/idl';
import { waitUntil } from '../core/run';
import { detach, type Frame, markClosed, takeOver, WebSocket } from '../websocket/socket';
import { host } from './host';

const abnormal = 1006;
const closing = 2;

const hibernating = new Map<number, WebSocket>();
const numbers = new WeakMap<WebSocket, number>();
/** The clients' ends of hibernating sockets, until a response has them. */
const unreturned = new Map<object, number>();
/** What takes the frames of the other sockets. */
const plain = new Map<number, (frame: Frame) => void>();

/** These outlast the connection. */
const attachments = new WeakMap<WebSocket, string>();
const tags = new WeakMap<WebSocket, string[]>();

function keep(socket: WebSocket, number: number): void {
  hibernating.set(number, socket);
  numbers.set(socket, number);
}

function socketOf(number: number): WebSocket {
  let socket = hibernating.get(number);
  if (!socket) {
    socket = new WebSocket(internal);
    detach(socket, (frame) => host.acceptedSend(number, frame));
    keep(socket, number);
  }
  return socket;
}

export function acceptSocket(socket: WebSocket, given: string[] = []): void {
  const number = host.acceptedAdd([...new Set(given.map(String))]);
  try {
    unreturned.set(
      detach(socket, (frame) => host.acceptedSend(number, frame)),
      number,
    );
    host.acceptedAttach(number, attachments.get(socket) ?? '');
  } catch (error) {
    host.acceptedRelease(number);
    throw error;
  }
  keep(socket, number);
}

export function listSockets(tag?: string): WebSocket[] {
  return host.acceptedList(tag === undefined ? undefined : `${tag}`).map(socketOf);
}

function about(socket: WebSocket): ReturnType<typeof host.acceptedAbout> {
  return numbers.has(socket) ? host.acceptedAbout(numbers.get(socket)!) : undefined;
}

export function tagsOf(socket: WebSocket): string[] {
  const found = tags.get(socket)?.slice() ?? about(socket)?.[1];
  if (!found) throw new Error('only a WebSocket that was given to acceptWebSocket() has tags');
  return found;
}

export function autoAnswered(socket: WebSocket): Date | null {
  const time = about(socket)?.[2];
  return time ? new Date(time) : null;
}

Object.assign(WebSocket.prototype, {
  serializeAttachment(this: WebSocket, value: unknown): void {
    const text = serialize(value);
    if (numbers.has(this)) host.acceptedAttach(numbers.get(this)!, text);
    attachments.set(this, text);
  },

  deserializeAttachment(this: WebSocket): unknown {
    const text = attachments.get(this) ?? about(this)?.[0];
    return text ? deserialize(text) : null;
  },
});

/** Returns the number for the webSocket of a response. */
export function returnSocket(client: object): number {
  const known = unreturned.get(client);
  if (unreturned.delete(client)) return known!;
  const number = host.acceptedAdd();
  try {
    const deliver = takeOver(client, (frame) => host.acceptedSend(number, frame));
    const { promise, resolve } = Promise.withResolvers<void>();
    plain.set(number, (frame) => {
      deliver(frame);
      if (Array.isArray(frame)) resolve();
    });
    waitUntil(promise);
  } catch (error) {
    host.acceptedRelease(number);
    throw error;
  }
  return number;
}

function release(number: number): void {
  const socket = hibernating.get(number);
  const last = socket && about(socket);
  if (socket && last) {
    attachments.set(socket, last[0]);
    tags.set(socket, last[1]);
    markClosed(socket);
    Reflect.deleteProperty(socket, 'readyState');
  }
  hibernating.delete(number);
  plain.delete(number);
  host.acceptedRelease(number);
}

/** Ends the sockets that no response can return any more. */
export function releaseUnreturned(): void {
  if (unreturned.size === 0) return;
  unreturned.forEach(release);
  unreturned.clear();
}

export interface SocketHandlers {
  webSocketMessage?(socket: WebSocket, message: string | ArrayBufferLike): unknown;
  webSocketClose?(socket: WebSocket, code: number, reason: string, wasClean: boolean): unknown;
}

export async function receiveFrame(handlers: SocketHandlers, number: number, frame: Frame): Promise<void> {
  try {
    if (plain.has(number)) plain.get(number)!(frame);
    else if (!Array.isArray(frame))
      await handlers.webSocketMessage?.(socketOf(number), typeof frame === 'string' ? frame : frame.buffer);
    else {
      // The handler sees it as closing, but may still broadcast to it.
      markClosed(Object.defineProperty(socketOf(number), 'readyState', { value: closing, configurable: true }));
      await handlers.webSocketClose?.(socketOf(number), frame[0], frame[1], frame[0] !== abnormal);
    }
  } catch (error) {
    report(error);
  }
  if (!Array.isArray(frame)) return;
  host.acceptedSend(number, frame);
  release(number);
}
