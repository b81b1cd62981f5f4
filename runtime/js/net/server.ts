// Server of node:net.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { host } from '../core/host';
import { isProcess } from '../core/run';
import { checkSignal, invalidType, nodeError } from '../node/errors';
import { EventEmitter, initEmitter, listen } from '../node/events';
import { hold } from '../process/alive';
import { channels } from './channels';
import { freePort, servers, sharedFreePort, sharing } from './ports';
import { portOf, Socket, type Target, targetOf } from './socket';
import { joinAddress, splitAddress, systemError, type Wire } from './wire';

interface Options {
  allowHalfOpen?: boolean;
  pauseOnConnect?: boolean;
  highWaterMark?: number;
}

// Private fields wouldn't exist after Server.call(this).
const settings = Symbol('settings');
const boundPort = Symbol('port');
const boundHost = Symbol('host');
const assigned = Symbol('assigned');
const weak = Symbol('weak');

export class Server extends EventEmitter {
  declare maxConnections?: number;
  declare _connections: number;
  declare [settings]: Options;
  declare [boundPort]: number | string | undefined;
  declare [boundHost]: string;
  declare [assigned]: boolean;
  declare [weak]: boolean;

  constructor(options?: Options | Callback, connected?: Callback) {
    super();
    initServer(this, options, connected);
  }

  listen(...args: unknown[]): this {
    if (this.listening)
      throw nodeError(Error, 'ERR_SERVER_ALREADY_LISTEN', 'Listen method has been called more than once without closing.');
    const [target, listening] = targetOf<Target & { fd?: number; exclusive?: boolean }>(args);
    channels.listenStart.publish({ server: this, options: target });
    if (target.fd !== undefined && target.port === undefined && !target.path) {
      failToListen(this, systemError('EINVAL', 'listen', 'wasmatrix lacks sockets as descriptors; listen on a port'));
      return this;
    }
    if (target.signal) checkSignal(target.signal);
    const share = target.exclusive ? undefined : sharing.listens;
    const port = target.path || portOf(target.port ?? 0) || (share ? sharedFreePort() : freePort());
    this[boundHost] = target.host === 'localhost' ? '127.0.0.1' : target.host || '::';
    if (listening) this.once('listening', listening);
    if (servers.has(port) || (isProcess && !host.childListen(`${port}`, true, share !== undefined))) {
      const error = systemError('EADDRINUSE', 'listen', `address already in use ${this[boundHost]}:${port}`);
      failToListen(this, Object.assign(error, { address: this[boundHost], port }));
      return this;
    }
    this[boundPort] = port;
    this[assigned] = port !== Number(target.port);
    servers.set(port, this);
    hold(this, !this[weak]);
    if (target.signal?.aborted) nextTick(() => this.close());
    else if (target.signal) listen(target.signal, 'abort', () => this.close());
    if (isProcess) offerServers();
    share?.(this);
    channels.listenEnd.publish({ server: this });
    nextTick(() => this.listening && this.emit('listening'));
    return this;
  }

  /** Takes the connection of a client with an address. */
  _accept(wire: Wire, peer: string): void {
    if (this._connections >= (this.maxConnections ?? Infinity)) {
      wire.close();
      const { address: remoteAddress, port: remotePort, family: remoteFamily } = splitAddress(peer);
      const local = { localAddress: '127.0.0.1', localPort: this[boundPort], localFamily: 'IPv4' };
      this.emit('drop', { ...local, remoteAddress, remotePort, remoteFamily });
      return;
    }
    const socket = Object.assign(new Socket(this[settings]), { server: this });
    if (this[settings].pauseOnConnect) socket.pause();
    this._connections++;
    socket.on('close', () => {
      this._connections--;
      closeIfDrained(this);
    });
    socket._open(wire, `127.0.0.1:${this[boundPort]}`, peer);
    this.emit('connection', socket);
    if (channels.accepted.hasSubscribers) channels.accepted.publish({ socket });
  }

  [Symbol.for('nodejs.rejection')](error: unknown, event: string, socket: Socket): void {
    if (event === 'connection') socket.destroy(error);
    else if (event === 'error') throw error;
    else this.emit('error', error);
  }

  close(closed?: Callback): this {
    const errors = this.listening ? [] : [nodeError(Error, 'ERR_SERVER_NOT_RUNNING', 'Server is not running.')];
    if (typeof closed === 'function') this.once('close', () => closed.apply(this, errors));
    if (servers.delete(this[boundPort]!) && isProcess) {
      host.childListen(`${this[boundPort]}`, false, false);
      offerServers();
    }
    this[boundPort] = undefined;
    hold(this, false);
    closeIfDrained(this);
    return this;
  }

  get listening(): boolean {
    return this[boundPort] !== undefined;
  }

  address(): { port: number } | string | null {
    return typeof this[boundPort] === 'number'
      ? splitAddress(joinAddress(this[boundHost], this[boundPort]))
      : (this[boundPort] ?? null);
  }

  getConnections(done: Callback): this {
    nextTick(() => done(null, this._connections));
    return this;
  }

  ref(): this {
    this[weak] = false;
    hold(this, this.listening);
    return this;
  }

  unref(): this {
    this[weak] = true;
    hold(this, false);
    return this;
  }
}

export function initServer(server: Server, options?: Options | Callback, connected?: Callback): void {
  if (options && Object(options) !== options) throw invalidType('options', 'object', options);
  initEmitter(server);
  server[settings] = typeof options === 'function' ? {} : (options ?? {});
  server[boundHost] = '::';
  server[weak] = false;
  server._connections = 0;
  const listener = typeof options === 'function' ? options : connected;
  if (listener) server.on('connection', listener);
}

/** Tells the node which servers this guest has. The node chooses the one that gets the requests. */
function offerServers(): void {
  const isLocal = (server: Server): boolean =>
    typeof server[boundPort] === 'string' || /^(localhost$|(::ffff:)?127\.|[0:]+:0*1$)/i.test(server[boundHost]);
  host.processListen(
    Array.from(servers, ([port, server]) => `${isLocal(server) ? 'l' : ''}${server[assigned] ? 'a' : ''}:${port}`),
  );
}

function failToListen(server: Server, error: Error): void {
  channels.listenError.publish({ server, error });
  nextTick(() => server.emit('error', error));
}

function closeIfDrained(server: Server): void {
  if (!server.listening && server._connections === 0) nextTick(() => server.emit('close'));
}
