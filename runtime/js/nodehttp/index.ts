// node:http and node:https.

import { noServer } from '../net/tls';
import { callable } from '../node/callable';
import { Agent, initAgent, initSecureAgent, SecureAgent } from './agent';
import { ClientRequest as Request, optionsOf } from './client';
import { validateHeaderName, validateHeaderValue } from './headers';
import { IncomingMessage, initIncoming } from './incoming';
import { initOutgoing, OutgoingMessage } from './outgoing';
import { maxHeaderSize } from './parser';
import { initResponse, ServerResponse, statusTexts } from './response';
import { initServer, Server } from './server';

class ClientRequest extends Request {
  constructor(...args: unknown[]) {
    super(...optionsOf(args, http.globalAgent));
  }
}

function requestsOf(module: () => { globalAgent: Agent }): object {
  const request = (...args: unknown[]): ClientRequest => new ClientRequest(...optionsOf(args, module().globalAgent));
  return { request, get: (...args: unknown[]) => request(...args).end() };
}

const server = callable('Server', Server, initServer);

export const http: Record<string, unknown> & { globalAgent: Agent } = {
  ...requestsOf(() => http),
  Agent: callable('Agent', Agent, initAgent),
  IncomingMessage: callable('IncomingMessage', IncomingMessage, initIncoming),
  OutgoingMessage: callable('OutgoingMessage', OutgoingMessage, initOutgoing),
  ServerResponse: callable('ServerResponse', ServerResponse, initResponse),
  ClientRequest,
  Server: server,
  createServer: server,
  globalAgent: new Agent(),
  get maxHeaderSize() {
    return maxHeaderSize();
  },
  validateHeaderName,
  validateHeaderValue,
  STATUS_CODES: statusTexts,
  METHODS: `ACL BIND CHECKOUT CONNECT COPY DELETE GET HEAD LINK LOCK M-SEARCH MERGE MKACTIVITY MKCALENDAR MKCOL MOVE NOTIFY
    OPTIONS PATCH POST PROPFIND PROPPATCH PURGE PUT QUERY REBIND REPORT SEARCH SOURCE SUBSCRIBE TRACE UNBIND UNLINK UNLOCK
    UNSUBSCRIBE`.match(/\S+/g)!,
};

export const https: typeof http = {
  ...requestsOf(() => https),
  Agent: callable('Agent', SecureAgent, initSecureAgent),
  Server: noServer,
  createServer: noServer,
  globalAgent: new SecureAgent(),
};
