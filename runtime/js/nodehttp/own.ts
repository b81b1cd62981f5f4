// Lets the fetch of a process reach its own servers.

import { Request } from '../http';
import { listIn, takeBody } from '../http/body';
import { exchange, type Hop, type Reply } from '../http/fetch';
import { receivedResponse } from '../http/response';
import { ownServer } from '../net/ports';
import { URL } from '../url';
import handler from './handler';

export async function exchangeInProcess(hop: Hop): Promise<Reply> {
  const url = new URL(hop.url);
  const port = Number(url.port || 80);
  if (hop.component !== undefined || url.protocol !== 'http:' || !ownServer(url.hostname.replace(/[[\]]/g, ''), port))
    return exchange(hop);
  const { headers, body } = receivedResponse(200, hop.list, hop.content);
  const request = new Request(hop.url, { method: hop.method, headers, body, signal: hop.signal });
  request.headers.set('host', url.host);
  request.headers.delete('accept-encoding');
  const response = await handler.handleAsNodeRequest(port, request).catch((error) => {
    throw hop.signal?.aborted ? hop.signal.reason : error;
  });
  return [response.status, response.statusText, listIn(response), takeBody(response) ?? ''];
}
