// Agents find the socket for a request. The node keeps connections alive, so they keep none.

import type { Callback } from '../core/context';
import { host as node } from '../core/host';
import { extraRoots, SecureContext } from '../net/context';
import { mayConnect } from '../net/grants';
import { isOwnPort } from '../net/ports';
import { connect, lackingOption, type Socket } from '../net/socket';
import { connect as connectTLS, type SecureOptions, trustsAll } from '../net/tls';
import { EventEmitter, initEmitter } from '../node/events';
import type { ClientRequest } from './client';
import { gateway, SecureGateway } from './gateway';

declare module '../core/host' {
  interface Host {
    netLimitsCiphers(list: string): boolean;
  }
}

export interface AgentOptions extends SecureOptions {
  keepAlive?: boolean;
  maxSockets?: number;
  maxTotalSockets?: number;
  socketPath?: string;
  /** The request asks for another protocol. */
  switches?: boolean;
}

export class Agent extends EventEmitter {
  declare options: AgentOptions;
  declare protocol: string;
  declare defaultPort: number;
  declare keepAlive: boolean;
  declare maxSockets: number;
  declare maxTotalSockets: number;
  declare totalSocketCount: number;
  declare sockets: Record<string, Socket[]>;
  declare freeSockets: Record<string, Socket[]>;
  /** The requests that wait because of maxSockets or maxTotalSockets. */
  declare requests: Record<string, (() => void)[]>;

  constructor(options?: AgentOptions) {
    super();
    initAgent(this, options);
  }

  getName({ host, port, localAddress, family, socketPath }: AgentOptions = {}): string {
    const more = [family === 4 || family === 6 ? family : '', socketPath].filter(Boolean);
    return [host || 'localhost', port, localAddress, ...more].join(':');
  }

  addRequest(request: ClientRequest, given: AgentOptions): void {
    const options = { ...given, ...this.options, path: given.socketPath };
    options.servername ??= serverNameOf(request);
    const name = this.getName(options);
    const begin = (): void => this.createSocket(request, options, (error, socket) => request.onSocket(socket, error));
    if (hasRoom(this, name)) begin();
    else add(this.requests, name, begin);
  }

  createSocket(_request: ClientRequest, options: AgentOptions, done: Callback): void {
    const name = this.getName(options);
    obtain(this.createConnection.bind(this), options, (error, socket?: Socket) => {
      if (socket) {
        add(this.sockets, name, socket);
        this.totalSocketCount++;
        const release = (): void => {
          socket.off('close', release).off('agentRemove', release);
          remove(this.sockets, name, socket);
          this.totalSocketCount--;
          beginNext(this, name);
        };
        socket.on('close', release).on('agentRemove', release);
      }
      done(error, socket);
    });
  }

  createConnection(options: AgentOptions, ...more: unknown[]): Socket {
    if (typeof options !== 'object') return connect(options, ...more); // a port or a path, as for node:net
    return needsSocket(options) ? connect(options) : gateway(options);
  }

  destroy(): void {
    for (const socket of Object.values(this.sockets).flat()) socket.destroy();
  }
}

export class SecureAgent extends Agent {
  constructor(options?: AgentOptions) {
    super(options);
    initSecureAgent(this, options);
  }

  override createConnection(options: AgentOptions, ...more: unknown[]): Socket {
    if (typeof options !== 'object') return connectTLS(options, ...more);
    if (needsSocket(options) || options.secureContext) return connectTLS(options);
    const { context } = new SecureContext(options);
    if (hasOwnSettings(options, context)) return connectTLS(options);
    // Extra roots only add trust, and Stripe's list of ciphers rules out none. So these need no grant tcp.
    return (context.ciphers || extraRoots()) && mayConnect(options) ? connectTLS(options) : new SecureGateway(options);
  }
}

export function initAgent(agent: Agent, options?: AgentOptions): void {
  initEmitter(agent);
  Object.assign(agent, { options: { ...options }, protocol: 'http:', defaultPort: 80, keepAlive: Boolean(options?.keepAlive) });
  Object.assign(agent, {
    maxSockets: options?.maxSockets || Infinity,
    maxTotalSockets: options?.maxTotalSockets || Infinity,
    totalSocketCount: 0,
    sockets: {},
    freeSockets: {},
    requests: {},
  });
}

export function initSecureAgent(agent: SecureAgent, options?: AgentOptions): void {
  initAgent(agent, options);
  Object.assign(agent, { protocol: 'https:', defaultPort: 443 });
}

function hasRoom(agent: Agent, name: string): boolean {
  return (agent.sockets[name]?.length ?? 0) < agent.maxSockets && !(agent.totalSocketCount >= agent.maxTotalSockets);
}

/** Gives the place of a closed socket to a waiting request, if possible for the same server. */
function beginNext(agent: Agent, freed: string): void {
  const name = agent.requests[freed] ? freed : Object.keys(agent.requests).find((other) => hasRoom(agent, other));
  if (name === undefined) return;
  const next = agent.requests[name][0];
  remove(agent.requests, name, next);
  next();
}

/** Reports whether the node can't make a request. Apps use lookup to keep requests from some addresses. */
function needsSocket(options: AgentOptions): boolean {
  const { host, port, path, switches, lookup } = options;
  return Boolean(path || switches || lookup || lackingOption(options) || isOwnPort(host!, Number(port)));
}

/** Reports whether a request has settings that the node's shared connections can't follow. */
function hasOwnSettings(options: AgentOptions, context: SecureContext['context']): boolean {
  const { host, servername, checkServerIdentity, socket, ALPNProtocols: protocols } = options;
  const { roots, cert, key, ciphers, curves, minVersion } = context;
  return [
    roots || cert || key || curves || minVersion || checkServerIdentity || socket,
    trustsAll(options),
    ciphers && node.netLimitsCiphers(ciphers),
    servername && servername.toLowerCase() !== host?.toLowerCase(),
    protocols?.length && !protocols.includes('http/1.1'),
  ].some(Boolean);
}

/** Returns the name in the header Host, which the certificate must have. An IP address is no name. */
function serverNameOf(request: ClientRequest): string {
  const name = `${request.getHeader('host') ?? ''}`.split(':')[0];
  return name[0] === '[' || node.netFamily(name) ? '' : name;
}

/** Calls a function that returns a socket, or passes one to its callback, or both. */
export function obtain(create: Callback, options: AgentOptions, done: Callback): void {
  let called = false;
  const once: Callback = (error, socket) => {
    if (called) return;
    called = true;
    done(error, socket);
  };
  const socket = create(options, once);
  if (socket) once(null, socket);
}

function add<T>(lists: Record<string, T[]>, name: string, item: T): void {
  lists[name] ??= [];
  lists[name].push(item);
}

function remove<T>(lists: Record<string, T[]>, name: string, item: T): void {
  const at = lists[name]?.indexOf(item) ?? -1;
  if (at >= 0) lists[name].splice(at, 1);
  if (lists[name]?.length === 0) delete lists[name];
}
