// The WebSocket of a reply. If the script only returns it, the node passes its frames on.

import { waitUntil } from '../core/run';
import { serving } from '../http';
import { type Frame, takeOver, WebSocket, WebSocketPair } from '../websocket/socket';
import { host } from './host';

const links = new WeakMap<object, number>();

/** Returns the number of a socket that a reply has brought. */
export function linkOf(socket: object): number | undefined {
  return links.get(socket);
}

export function linkedSocket(link: number): WebSocket {
  const { 0: socket, 1: far } = new WebSocketPair();
  links.set(socket, link);
  const accept = (): void => {
    WebSocket.prototype.accept.call(socket);
    if (links.delete(socket)) void relay(link, far);
  };
  return Object.defineProperty(socket, 'accept', { value: accept, writable: true, configurable: true });
}

async function relay(link: number, far: WebSocket): Promise<void> {
  let sent = Promise.resolve();
  const send = (frame: Frame): void => {
    sent = sent.then(() => host.linkSend(link, frame));
    waitUntil(sent);
  };
  const deliver = takeOver(far, send);
  for (;;) {
    const frame = await host.linkReceive(link);
    deliver(frame);
    if (Array.isArray(frame)) return send(frame);
  }
}

const { upgrade } = serving;
serving.upgrade = async (socket, list) => {
  const link = links.get(socket);
  return link === undefined ? upgrade(socket, list) : host.linkHandOver(link, list);
};
