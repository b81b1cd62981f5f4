// WebSockets to other servers, for new WebSocket and for fetch.

import { host } from '../core/host';
import { onAbort } from '../events';
import { fetching } from '../http/fetch';
import { headerValue } from '../http/headers';
import { responseFrom } from '../http/response';
import { hold } from '../process/alive';
import { handled } from '../streams/promises';
import { parseURL, type URL } from '../url';
import { dialing, type Frame, takeOver, WebSocketPair } from '../websocket/socket';
import { type Chunk, Connection, splitAddress } from './wire';

type Answer = [status: number, headers: string[], body: Uint8Array];

declare module '../core/host' {
  interface Host {
    netUpgrade(connection: number, url: string, protocols: string[], headers: string[]): Promise<Answer>;
    netSend(connection: number, message: Chunk[], isText: boolean): Promise<void>;
    netReceive(connection: number): Promise<Frame>;
    netGoodbye(connection: number, code: number, reason: string): Promise<void>;
  }
}

function socketURL(given: unknown): URL {
  const url = parseURL(`${given}`.replace(/^http/i, 'ws'));
  if (url && /^wss?:$/.test(url.protocol) && !url.hash) return url;
  throw new DOMException('the URL of a WebSocket must begin with ws:// or wss://, and have no fragment', 'SyntaxError');
}

function open(url: URL, protocols: string[], list: string[]): [Connection, Promise<Answer>] {
  const address = `${url.hostname}:${url.port || (url.protocol === 'wss:' ? 443 : 80)}`;
  const connection = new Connection(address);
  if (url.protocol === 'wss:') handled(connection.startTLS({ serverName: splitAddress(address).address }));
  const answer = connection.send((handle) => host.netUpgrade(handle, url.href, protocols, list));
  answer.then(
    ([status]) => status === 101 || connection.close(),
    () => connection.close(),
  );
  return [connection, answer];
}

/** Passes frames between a server and an end of a pair, until the connection has ended. */
async function relay(connection: Connection, end: object): Promise<void> {
  let goodbye: Promise<Frame> | undefined;
  const deliver = takeOver(end, (frame) => {
    if (Array.isArray(frame)) goodbye = connection.send((handle) => host.netGoodbye(handle, ...frame)).then(() => frame);
    // If sending fails, so does receiving, which reports it.
    handled(goodbye ?? connection.send((handle) => host.netSend(handle, [frame as Chunk], typeof frame === 'string')));
  });
  hold(connection, true);
  for (let frame: Frame | undefined; !Array.isArray(frame); deliver(frame)) {
    frame = await connection
      .receive(host.netReceive)
      .catch((error) => goodbye ?? Promise.reject(error)) // which may have read the server's close frame
      .catch((error: Error): Frame => [1006, error.message]);
  }
  hold(connection, false);
  connection.close();
}

dialing.dial = (given, protocols) => {
  const url = socketURL(given);
  const [connection, answer] = open(url, [protocols ?? []].flat().map(String), []);
  const opened = answer.then(([status, list]) => {
    if (status !== 101) throw new Error(`${url.host} has answered with status ${status}, and not with a WebSocket`);
    return headerValue(list, 'sec-websocket-protocol') ?? '';
  });
  return { url: url.href, opened, relay: (end) => relay(connection, end), cancel: () => connection.close() };
};

fetching.upgrade = async (url, list, signal) => {
  signal?.throwIfAborted();
  const [connection, answer] = open(
    socketURL(url),
    headerValue(list, 'sec-websocket-protocol')
      ?.split(',')
      .map((part) => part.trim()) ?? [],
    list,
  );
  const unwatch = signal && onAbort(signal, () => connection.close());
  const [status, received, body] = await answer.finally(() => {
    unwatch?.();
    signal?.throwIfAborted();
  });
  if (status !== 101) return responseFrom([{ status, url }, body, received, true]);
  const [webSocket, end] = new WebSocketPair();
  void relay(connection, end);
  return responseFrom([{ status, url, webSocket }, null, received, true]);
};
