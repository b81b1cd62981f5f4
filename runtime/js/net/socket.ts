// Socket of node:net.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { host } from '../core/host';
import { startTimer } from '../core/timers';
import { Buffer } from '../node/buffer';
import { encode } from '../node/encodings';
import { checkFunction, invalidType, type NodeError, nodeError, outOfRange } from '../node/errors';
import { lacks } from '../node/lacking';
import { Duplex } from '../node/stream';
import { addAbortSignal, type Done, type Options } from '../node/stream_base';
import { initDuplex } from '../node/stream_duplex';
import timers, { Timeout } from '../node/timers';
import { hold } from '../process/alive';
import { channels } from './channels';
import { freePort, isOwnPort, ownServer, relatives } from './ports';
import { type Chunk, Connection, callBack, joinAddress, Pipe, splitAddress, systemError, type Wire } from './wire';

export interface Target extends Options {
  host?: string;
  port?: number | string;
  path?: string | null;
  timeout?: number;
  lookup?: Callback;
  family?: number;
  hints?: number;
  localAddress?: string;
  localPort?: number;
  blockList?: unknown;
}

/** Returns the name of an option that makes a connection fail, because the node can't follow it. */
export function lackingOption(target: Target): string | undefined {
  const isSet = (value: unknown): unknown => value && value !== '0.0.0.0' && value !== '::';
  return ['localAddress', 'localPort', 'blockList'].find((name) => isSet(Reflect.get(target, name)));
}

/** Returns the options and the callback of connect or listen, whose arguments have many forms. */
export function targetOf<T extends Target>(args: unknown[]): [T, Callback | undefined] {
  const [first, second] = args;
  const target = { ...(args.find((argument) => typeof argument === 'object') as T) };
  if (typeof first === 'string' && !(Number(first) >= 0)) target.path = first;
  else if (typeof first !== 'object' && typeof first !== 'function') target.port = first as number;
  if (typeof second === 'string' && typeof first !== 'object') target.host = second;
  return [target, args.findLast((argument) => typeof argument === 'function') as Callback];
}

export function portOf(given: unknown): number {
  if (typeof given !== 'number' && typeof given !== 'string')
    throw invalidType('options.port', 'one of type number or string', given);
  const port = Number(`${given}`.trim() || Number.NaN);
  if (port !== (port & 0xffff))
    throw nodeError(RangeError, 'ERR_SOCKET_BAD_PORT', `Port should be >= 0 and < 65536. Received ${given}.`);
  return port;
}

export function checkTimeout(name: string, milliseconds: unknown): void {
  if (typeof milliseconds !== 'number') throw invalidType(name, 'number', milliseconds);
  if (!(milliseconds >= 0 && milliseconds < Infinity)) throw outOfRange(name, 'a non-negative finite number', milliseconds);
}

const streamOptions = { emitClose: false, decodeStrings: false };

export class Socket extends Duplex {
  /** It is null unless the socket is connected, or connects. */
  _handle: Wire | null = null;
  _host: string | null = null;
  connecting = false;
  bytesRead = 0;
  declare timeout?: number;
  declare localAddress?: string;
  declare localFamily?: string;
  declare localPort?: number;
  declare remoteAddress?: string;
  declare remoteFamily?: string;
  declare remotePort?: number;
  #written = 0;
  #weak = false;
  /** The reads and writes in progress. Only these keep a process alive. */
  #waits = 0;
  #timer: Timeout | undefined;
  /** The calls of the stream that wait for the connection. */
  #early: (() => void)[] = [];

  constructor(options?: Options & { onread?: unknown }) {
    super({
      ...streamOptions,
      allowHalfOpen: Boolean(options?.allowHalfOpen),
      highWaterMark: options?.highWaterMark,
      readableHighWaterMark: options?.readableHighWaterMark,
      writableHighWaterMark: options?.writableHighWaterMark,
    });
    if (options?.onread)
      throw nodeError(TypeError, 'ERR_OPTION_NOT_IMPLEMENTED', 'wasmatrix lacks the option onread of sockets; listen for data');
    if (options?.signal) addAbortSignal(options.signal, this);
  }

  connect(...args: unknown[]): this {
    const [target, connected] = targetOf(args);
    if (target.port === undefined && !target.path)
      throw nodeError(TypeError, 'ERR_MISSING_ARGS', 'The "options" or "port" or "path" argument must be specified');
    const port = target.path || portOf(target.port);
    if (this.destroyed) this.#renew();
    channels.connecting.publish({ socket: this });
    if (connected) this.once('connect', connected);
    const name = target.host || 'localhost';
    [this._host, this.connecting] = [name, true];
    const lacking = !isOwnPort(name, port) && lackingOption(target);
    if (lacking)
      return this.destroy(
        nodeError(TypeError, 'ERR_OPTION_NOT_IMPLEMENTED', `wasmatrix lacks the option ${lacking} of sockets; remove it`),
      );
    if (!target.lookup || host.netFamily(name) !== 0) return this.#dial(name, port);
    checkFunction('options.lookup', target.lookup);
    const wanted = { family: target.family, hints: target.hints ?? 0, all: true };
    target.lookup(name, wanted, (error: unknown, found?: string | { address: string }[]) => {
      const address = `${typeof found === 'string' ? found : found?.[0]?.address}`;
      this.emit('lookup', error, address, host.netFamily(address), name);
      if (error || !host.netFamily(address))
        this.destroy(error ?? nodeError(TypeError, 'ERR_INVALID_IP_ADDRESS', `Invalid IP address: ${address}`));
      else if (!this.destroyed) this.#dial(address, port);
    });
    return this;
  }

  #renew(): void {
    const { encoding } = this._readableState;
    initDuplex(this, { ...streamOptions, allowHalfOpen: this.allowHalfOpen, encoding: encoding ?? undefined });
    this.bytesRead = this.#written = this.#waits = 0;
    if (this.listenerCount('data') > 0) this.resume();
  }

  #wait(change: number): void {
    this.#waits += change;
    hold(this, this.#waits > 0 && !this.#weak && this._handle !== null);
  }

  #dial(name: string, port: number | string): this {
    const failed = (code: string, why: string): this =>
      this.destroy(Object.assign(systemError(code, 'connect', `${joinAddress(name, port)}: ${why}`), { address: name, port }));
    if (ownServer(name, port)) {
      const [pipe, local] = [new Pipe(), `127.0.0.1:${freePort()}`];
      startTimer(() => {
        const server = ownServer(name, port);
        if (!server) return void failed('ECONNREFUSED', 'the server was closed');
        startTimer(() => this._open(pipe, local, `127.0.0.1:${port}`), 0);
        server._accept(pipe.peer, local);
      }, 0);
      return this;
    }
    if (isOwnPort(name, port)) {
      const wire = relatives.dial!(port);
      startTimer(
        () =>
          wire
            ? this._open(wire, `127.0.0.1:${freePort()}`, `127.0.0.1:${port}`)
            : failed('ECONNREFUSED', 'the server is closed or busy'),
        0,
      );
      return this;
    }
    if (typeof port === 'string') return failed('ENOENT', "scripts can't reach the host's Unix sockets; connect to a port");
    const connection = new Connection(joinAddress(name, port));
    this._handle = connection;
    callBack(connection.opened, (error, ends) => {
      if (ends) this._open(connection, ...ends);
      else failed((error as NodeError).code ?? 'EPERM', (error as Error).message);
    });
    return this;
  }

  /** Begins to use a wire with the addresses of its ends. The listeners of checks can still keep waiting data from being sent. */
  _open(wire: Wire, local: string, remote: string, checks?: string[]): void {
    if (this.destroyed) {
      wire.close();
      return;
    }
    const { connecting } = this;
    [this._handle, this.connecting] = [wire, false];
    ({ address: this.localAddress, family: this.localFamily, port: this.localPort } = splitAddress(local));
    ({ address: this.remoteAddress, family: this.remoteFamily, port: this.remotePort } = splitAddress(remote));
    this.#timer?.refresh();
    if (!checks) this.#catchUp();
    if (connecting) for (const event of ['connect', 'ready']) this.emit(event);
    if (checks) {
      for (const event of checks) this.emit(event);
      timers.setImmediate(() => this.#catchUp()); // as in Node.js, a check may await a settled promise first
    }
    nextTick(() => this.isPaused() || this.read(0));
  }

  #catchUp(): void {
    for (const call of this.#early.splice(0)) call();
  }

  /** Gives up the wire, for TLS. */
  _detach(): Wire | null {
    const wire = this._handle;
    this._handle = null;
    this.setTimeout(0);
    hold(this, false);
    return wire;
  }

  override _read(): void {
    const wire = this._handle;
    if (!wire || this.connecting) {
      this.#early.push(() => this._read());
      return;
    }
    this.#wait(1);
    wire.read((error, chunk) => {
      if (wire !== this._handle) return;
      this.#wait(-1);
      if (error) return void this.destroy(error);
      this.#timer?.refresh();
      this.bytesRead += chunk?.length ?? 0;
      this.push(chunk);
      if (chunk === null) this.read(0);
    });
  }

  get bytesWritten(): number {
    const { buffered } = this._writableState;
    return buffered.reduce((sum, { chunk, encoding }) => sum + Buffer.byteLength(chunk as Chunk, encoding), this.#written);
  }

  #write(chunks: Chunk[], done: Done): void {
    this.#timer?.refresh();
    // The callback must come after the event connect.
    if (this.connecting) this.#early.push(() => this.#write(chunks, (error) => nextTick(() => done(error))));
    else if (this._handle) this.#send(this._handle, chunks, done);
    else done(nodeError(Error, 'ERR_SOCKET_CLOSED', 'Socket is closed'));
  }

  #send(wire: Wire, chunks: Chunk[], done: Done): void {
    this.#wait(1);
    wire.write(chunks, (error) => {
      if (wire === this._handle) this.#wait(-1);
      done(error);
    });
  }

  #finish(done: Done): void {
    if (this.connecting) {
      this.#early.push(() => this.#finish(done));
      return;
    }
    this._handle?.shutdown();
    done();
  }

  static {
    Socket.prototype._writev = function (this: Socket, writes, done): void {
      const chunks = writes.map(({ chunk, encoding }) =>
        typeof chunk === 'string' ? encode(chunk, encoding) : (chunk as Uint8Array),
      );
      for (const chunk of chunks) this.#written += chunk.length;
      this.#write(chunks, done);
    };
    Socket.prototype._final = function (this: Socket, done): void {
      this.#finish(done);
    };
  }

  override _destroy(error: unknown, done: Done): void {
    this.connecting = false;
    this._detach()?.close();
    this.#catchUp();
    this.#early = [];
    done(error);
    nextTick(() => this.emit('close', Boolean(error)));
  }

  destroySoon(): void {
    if (this._writableState.finished) this.destroy();
    else this.end().once('finish', () => this.destroy());
  }

  resetAndDestroy(): this {
    if (!this._handle && !this.connecting) return this.destroy(nodeError(Error, 'ERR_SOCKET_CLOSED', 'Socket is closed'));
    if (this._handle instanceof Pipe) this._handle.close(systemError('ECONNRESET', 'read'));
    return this.destroy();
  }

  setTimeout(milliseconds: number, callback?: Callback): this {
    checkTimeout('msecs', milliseconds);
    if (callback !== undefined) checkFunction('callback', callback);
    this.timeout = milliseconds;
    this.#timer?.close();
    const runs = milliseconds > 0 && !this.destroyed;
    this.#timer = runs
      ? new Timeout(() => this.emit('timeout'), Math.min(milliseconds, 2 ** 31 - 1), [], false).unref()
      : undefined;
    if (callback) this[runs ? 'once' : 'removeListener']('timeout', callback);
    return this;
  }

  // All connections of the host have these two options.
  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    this.#weak = false;
    this.#wait(0);
    return this;
  }

  unref(): this {
    this.#weak = true;
    hold(this, false);
    return this;
  }

  address(): object {
    return this.pending ? {} : { address: this.localAddress, family: this.localFamily, port: this.localPort };
  }

  get pending(): boolean {
    return !this._handle || this.connecting;
  }

  get bufferSize(): number {
    return this._writableState.length;
  }

  get readyState(): string {
    if (this.connecting) return 'opening';
    return this.readable ? (this.writable ? 'open' : 'readOnly') : this.writable ? 'writeOnly' : 'closed';
  }
}

Object.assign(Socket.prototype, lacks('net', 'getTypeOfService setTypeOfService'));

export function connect(...args: unknown[]): Socket {
  const [target] = targetOf(args);
  const socket = new Socket(target);
  if (target.timeout) socket.setTimeout(target.timeout);
  return socket.connect(...args);
}
