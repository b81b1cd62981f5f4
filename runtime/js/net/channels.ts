// What sockets and servers publish on node:diagnostics_channel.

import diagnostics from '../node/diagnostics';

const { channel } = diagnostics;

export const channels = {
  connecting: channel('net.client.socket'),
  accepted: channel('net.server.socket'),
  listenStart: channel('tracing:net.server.listen:asyncStart'),
  listenEnd: channel('tracing:net.server.listen:asyncEnd'),
  listenError: channel('tracing:net.server.listen:error'),
};
