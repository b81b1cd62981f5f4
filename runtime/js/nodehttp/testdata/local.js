// Helpers for the tests that talk to their own servers. These tests also pass on Node.js.

import { once } from 'node:events';
import net from 'node:net';
import { text } from 'node:stream/consumers';

export async function portOf(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server.address().port;
}

export const requestFor = (path, ...lines) => [`GET ${path} HTTP/1.1`, 'Host: a', ...lines, '', ''].join('\r\n');

/** Returns all that a server sends until it ends the connection, with a bar for each line break and without dates. */
export async function exchange(server, sent) {
  const socket = net.connect(await portOf(server), '127.0.0.1');
  socket.write(sent);
  return (await text(socket)).replace(/(Date|Keep-Alive): .*\r\n/g, '').replaceAll('\r\n', '|');
}

export function thrownCode(f) {
  try {
    f();
  } catch (error) {
    return error.code;
  }
  return 'nothing';
}
