// node:net.

import { host } from '../core/host';
import { callable, withoutNew } from '../node/callable';
import { BlockList, SocketAddress } from './blocklist';
import { initServer, Server } from './server';
import { connect, Socket } from './socket';

/** Go allows any character in the zone of an address. */
const isIP = (text: unknown): number => (/%.*[^a-z\d.:-]/is.test(`${text}`) ? 0 : host.netFamily(`${text}`));
const [socket, server] = [withoutNew(Socket), callable('Server', Server, initServer)];

export default {
  BlockList,
  SocketAddress,
  Socket: socket,
  Stream: socket,
  Server: server,
  createServer: server,
  connect,
  createConnection: connect,
  isIP,
  isIPv4: (text: unknown): boolean => isIP(text) === 4,
  isIPv6: (text: unknown): boolean => isIP(text) === 6,

  // The node always tries all addresses of a host.
  getDefaultAutoSelectFamily: (): boolean => true,
  setDefaultAutoSelectFamily(): void {},
  getDefaultAutoSelectFamilyAttemptTimeout: (): number => 300,
  setDefaultAutoSelectFamilyAttemptTimeout(): void {},
};
