// The connections on which the node passes requests to a process.

import { host } from '../core/host';
import { serverOn } from '../net/ports';
import { type Chunk, joined, type Received, systemError, type Wire } from '../net/wire';
import type { Done } from '../node/stream_base';

declare module '../core/host' {
  interface Host {
    clientPeer(client: number): string;
    clientPort(client: number): string;
    clientRead(client: number): Uint8Array | undefined;
    clientWrite(client: number, chunks: Chunk[]): number;
    clientClose(client: number, both: boolean): void;
  }
}

const clients = new Map<number, Client>();
const { project } = host.settings();

class Client implements Wire {
  readonly tellsScheme = project; // bundles keep the behavior of version 0.4
  readonly #number: number;
  #reading: Received | undefined;
  #writing: [Chunk[], Done] | undefined;

  constructor(number: number) {
    this.#number = number;
  }

  read(done: Received): void {
    const chunk = host.clientRead(this.#number);
    if (chunk === undefined) this.#reading = done;
    else done(null, chunk.length > 0 ? chunk : null);
  }

  write(chunks: Chunk[], done: Done): void {
    const left = host.clientWrite(this.#number, chunks);
    if (left > 0) this.#writing = [[joined(chunks).subarray(-left)], done];
    else done(left < 0 ? systemError('EPIPE', 'write') : null);
  }

  /** Repeats the calls that had to wait. */
  retry(): void {
    const writing = this.#writing;
    this.#writing = undefined;
    if (writing) this.write(...writing);
    const reading = this.#reading;
    this.#reading = undefined;
    if (reading) this.read(reading);
  }

  shutdown(): void {
    host.clientClose(this.#number, false);
  }

  close(): void {
    const writing = this.#writing;
    this.#reading = this.#writing = undefined;
    clients.delete(this.#number);
    host.clientClose(this.#number, true);
    writing?.[1](systemError('ECANCELED', 'write'));
  }
}

export function connected(number: number): void {
  const [client, server] = [new Client(number), serverOn(host.clientPort(number))];
  clients.set(number, client);
  if (server) server._accept(client, host.clientPeer(number));
  else client.close();
}

export function ready(number: number): void {
  clients.get(number)?.retry();
}
