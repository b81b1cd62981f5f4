// What servers and clients publish on node:diagnostics_channel. Monitoring tools separate requests by it.

import diagnostics from '../node/diagnostics';

const { channel } = diagnostics;

export const serverChannels = {
  created: channel('http.server.response.created'),
  start: channel('http.server.request.start'),
  finish: channel('http.server.response.finish'),
};

export const clientChannels = {
  created: channel('http.client.request.created'),
  start: channel('http.client.request.start'),
  error: channel('http.client.request.error'),
  finish: channel('http.client.response.finish'),
};
