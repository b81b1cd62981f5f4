// Server of node:net.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { host } from '../core/host';
import { isProcess } from '../core/run';
import { checkSignal, invalidType, nodeError } from '../node/errors';
import { EventEmitter, listen } from '../node/events';
import { hold } from '../process/alive';
import { freePort, serverForClients, servers } from './ports';
import { portOf, Socket, type Target, targetOf } from './socket';
import { joinAddress, splitAddress, systemError, type Wire } from './wire';

interface Options {
  allowHalfOpen?: boolean;
  pauseOnConnect?: boolean;
}

export class Server extends EventEmitter {
  declare maxConnections?: number;
  readonly #options: Options;
  #port: number | string | undefined;
  #host = '::';
  #connections = 0;
  #weak = false;

  constructor(options?: Options | Callback, connected?: Callback) {
    super();
    if (options && Object(options) !== options) throw invalidType('options', 'object', options);
    this.#options = typeof options === 'function' ? {} : (options ?? {});
    const listener = typeof options === 'function' ? options : connected;
    if (listener) this.on('connection', listener);
  }

  listen(...args: unknown[]): this {
    if (this.listening)
      throw nodeError(Error, 'ERR_SERVER_ALREADY_LISTEN', 'Listen method has been called more than once without closing.');
    const [target, listening] = targetOf<Target & { fd?: number }>(args);
    if (target.fd !== undefined && target.port === undefined && !target.path) {
      const error = systemError('EINVAL', 'listen', 'wasmatrix lacks sockets as descriptors; listen on a port');
      nextTick(() => this.emit('error', error));
      return this;
    }
    if (target.signal) checkSignal(target.signal);
    const port = target.path || portOf(target.port ?? 0) || freePort();
    this.#host = target.host === 'localhost' ? '127.0.0.1' : target.host || '::';
    if (listening) this.once('listening', listening);
    if (servers.has(port)) {
      const error = systemError('EADDRINUSE', 'listen', `address already in use ${this.#host}:${port}`);
      nextTick(() => this.emit('error', Object.assign(error, { address: this.#host, port })));
      return this;
    }
    this.#port = port;
    servers.set(port, this);
    hold(this, !this.#weak);
    if (target.signal?.aborted) nextTick(() => this.close());
    else if (target.signal) listen(target.signal, 'abort', () => this.close());
    if (isProcess && serverForClients() === this) host.processListen();
    else if (isProcess)
      host.print(
        2,
        `only this process reaches port ${port}; to give it the requests of the routes, set the variable PORT=${port}`,
      );
    nextTick(() => this.listening && this.emit('listening'));
    return this;
  }

  /** Takes the connection of a client with an address. */
  _accept(wire: Wire, peer: string): void {
    if (this.#connections >= (this.maxConnections ?? Infinity)) {
      wire.close();
      const { address: remoteAddress, port: remotePort, family: remoteFamily } = splitAddress(peer);
      const local = { localAddress: '127.0.0.1', localPort: this.#port, localFamily: 'IPv4' };
      this.emit('drop', { ...local, remoteAddress, remotePort, remoteFamily });
      return;
    }
    const socket = Object.assign(new Socket(this.#options), { server: this });
    if (this.#options.pauseOnConnect) socket.pause();
    this.#connections++;
    socket.on('close', () => {
      this.#connections--;
      this.#closeIfDrained();
    });
    socket._open(wire, `127.0.0.1:${this.#port}`, peer);
    this.emit('connection', socket);
  }

  [Symbol.for('nodejs.rejection')](error: unknown, event: string, socket: Socket): void {
    if (event === 'connection') socket.destroy(error);
    else if (event === 'error') throw error;
    else this.emit('error', error);
  }

  #closeIfDrained(): void {
    if (!this.listening && this.#connections === 0) nextTick(() => this.emit('close'));
  }

  close(closed?: Callback): this {
    const errors = this.listening ? [] : [nodeError(Error, 'ERR_SERVER_NOT_RUNNING', 'Server is not running.')];
    if (typeof closed === 'function') this.once('close', () => closed.apply(this, errors));
    servers.delete(this.#port!);
    this.#port = undefined;
    hold(this, false);
    this.#closeIfDrained();
    return this;
  }

  get listening(): boolean {
    return this.#port !== undefined;
  }

  address(): { port: number } | string | null {
    return typeof this.#port === 'number' ? splitAddress(joinAddress(this.#host, this.#port)) : (this.#port ?? null);
  }

  getConnections(done: Callback): this {
    nextTick(() => done(null, this.#connections));
    return this;
  }

  ref(): this {
    this.#weak = false;
    hold(this, this.listening);
    return this;
  }

  unref(): this {
    this.#weak = true;
    hold(this, false);
    return this;
  }
}
