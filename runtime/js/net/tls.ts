// node:tls, for clients.

import { Buffer } from '../node/buffer';
import { type NodeError, nodeError } from '../node/errors';
import { EventEmitter } from '../node/events';
import process from '../node/process';
import type { Done } from '../node/stream_base';
import { peerCertificate } from './certificate';
import { type ContextOptions, defaults, extraRoots, SecureContext } from './context';
import { type Certificate, checkServerIdentity } from './identity';
import { Socket, type Target, targetOf } from './socket';
import { Connection, callBack, type Handshake, joinAddress, type Wire } from './wire';

export interface SecureOptions extends Target, ContextOptions {
  socket?: Socket;
  isServer?: boolean;
  servername?: string;
  secureContext?: SecureContext;
  ALPNProtocols?: string[];
  rejectUnauthorized?: boolean;
  checkServerIdentity?(name: string, certificate: Certificate): Error | undefined;
}

export function trustsAll(options: SecureOptions): boolean {
  return (options.rejectUnauthorized ?? process.env.NODE_TLS_REJECT_UNAUTHORIZED !== '0') === false;
}

const noSocket = (): Error =>
  nodeError(TypeError, 'ERR_INVALID_ARG_TYPE', 'TLS runs in the node, so it needs a socket of node:net');

/** The wire of TLS over another stream. http2-wrapper creates one only to look at _parentWrap. */
class Unusable implements Wire {
  readonly _parentWrap = new Socket();

  read(done: Done): void {
    done(noSocket());
  }

  write(_: unknown, done: Done): void {
    done(noSocket());
  }

  shutdown(): void {}
  close(): void {}
}

/** It counts as connecting until it trusts the server, so nothing is sent before. */
export class TLSSocket extends Socket {
  readonly encrypted = true;
  authorized = false;
  authorizationError: string | null = null;
  alpnProtocol: string | false | null = null;
  servername: string | undefined;
  readonly #options: SecureOptions;
  readonly #context: SecureContext;
  readonly #plain: Socket | undefined;
  #handshake: Handshake | undefined;

  constructor(plain?: Socket, options: SecureOptions = {}) {
    super(plain ? { ...options, allowHalfOpen: plain.allowHalfOpen } : options);
    if (options.isServer)
      throw nodeError(
        TypeError,
        'ERR_OPTION_NOT_IMPLEMENTED',
        'wasmatrix lacks the option isServer of TLS; the node handles TLS for clients',
      );
    [this.#plain, this.#options, this.#context] = [plain, options, options.secureContext ?? new SecureContext(options)];
    if (!plain) return;
    if (!(plain instanceof Socket)) {
      this._handle = new Unusable();
      return;
    }
    [this._host, this.connecting] = [options.host ?? plain._host, true];
    plain.on('error', (error) => this.destroy(error)).on('close', () => this.destroy());
    this.on('close', () => plain.destroy());
    if (plain._handle || plain.connecting || plain.destroyed) this.#takeOver(plain);
    else plain.once('connect', () => this.#takeOver(plain));
  }

  /** Begins the handshake when the socket has sent what it holds. */
  #takeOver(plain: Socket): void {
    this._host ??= plain._host;
    plain.write('', (error) => {
      if (error) this.destroy(error);
      else
        this._open(
          plain._detach()!,
          joinAddress(plain.localAddress!, plain.localPort!),
          joinAddress(plain.remoteAddress!, plain.remotePort!),
        );
    });
  }

  override _open(wire: Wire, local: string, remote: string): void {
    this._handle = wire;
    if (this.destroyed || !(wire instanceof Connection)) {
      this._detach()?.close();
      this.#failHandshake(nodeError(Error, 'EPROTO', "the script's own servers have no TLS"));
      return;
    }
    const { servername, ALPNProtocols: protocols, checkServerIdentity: check } = this.#options;
    const serverName = servername || this._host || 'localhost';
    const anyServer = trustsAll(this.#options);
    callBack(
      wire.startTLS({
        ...this.#context.context,
        extraRoots: extraRoots(),
        serverName,
        protocols,
        anyServer,
        anyName: Boolean(check),
      }),
      (error, handshake) => {
        if (!handshake || this.destroyed) return void this.#failHandshake(error);
        [this.#handshake, this.servername, this.alpnProtocol] = [handshake, serverName, handshake.protocol || false];
        const wrong: NodeError | undefined = handshake.distrust ? undefined : check?.(serverName, this.getPeerCertificate(true));
        if (wrong && !anyServer) return void this.destroy(wrong);
        this.authorizationError = handshake.distrust || wrong?.code || wrong?.message || null;
        this.authorized = !handshake.distrust && !wrong;
        this.connecting = !this.#plain; // that has emitted connect
        super._open(wire, local, remote, ['secure', 'secureConnect']);
      },
    );
  }

  #failHandshake(error: unknown): void {
    const { path, host, port, localAddress } = this.#options;
    this.destroy(error && Object.assign(error, { path, host, port, localAddress }));
  }

  getPeerCertificate(detailed?: boolean): Certificate {
    const chain = this.#handshake?.chain.map((der) => Buffer.from(der, 'base64'));
    return chain ? peerCertificate(chain, detailed) : {};
  }

  getProtocol(): string | null {
    return this.#handshake?.version ?? null;
  }

  getCipher(): object | undefined {
    const { cipher, version } = this.#handshake ?? {};
    return cipher ? { name: cipher, standardName: cipher, version } : undefined;
  }

  isSessionReused(): boolean {
    return false;
  }
}

export function connect(...args: unknown[]): Socket {
  const [options, secured] = targetOf<SecureOptions>(args);
  if (options.socket && !(options.socket instanceof Socket)) throw noSocket();
  const socket = new TLSSocket(options.socket, options);
  if (secured) socket.once('secureConnect', secured);
  if (options.timeout) socket.setTimeout(options.timeout);
  return options.socket ? socket : socket.connect(options);
}

export function noServer(): never {
  throw nodeError(
    Error,
    'ERR_METHOD_NOT_IMPLEMENTED',
    'the node handles TLS for clients: use createServer of node:http, and a route with a host',
  );
}
// Subclasses may use its methods before they call it.
Object.setPrototypeOf(noServer.prototype, EventEmitter.prototype);

export default Object.assign(defaults, {
  TLSSocket,
  SecureContext,
  connect,
  checkServerIdentity,
  createSecureContext: (options?: SecureOptions) => new SecureContext(options),
  createServer: noServer,
  Server: noServer,
});
