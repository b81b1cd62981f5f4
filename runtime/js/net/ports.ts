// The ports on which the script listens. They exist only within its guest.

import { env } from '../core/run';
import type { Server } from './server';

/** The servers by their port or path, in the order in which they began to listen. */
export const servers = new Map<number | string, Server>();

/** The variable PORT of a process, as for Go programs. */
export const usualPort = 8080;

const [firstFree, freePorts] = [32768, 28000];
let taken = 0;

export function freePort(): number {
  const port = firstFree + (taken++ % freePorts);
  return servers.has(port) ? freePort() : port;
}

let address: string | undefined;

/** Returns the address of a process's eth0. See wasmatrixAddress in cli/gobuild/guest/_linux/net. */
export function ownAddress(): string {
  address ??= `172.29.${Math.floor(Math.random() * 256)}.${1 + Math.floor(Math.random() * 254)}`;
  return address;
}

/** Returns the server that a connection reaches, if it stays within the script. */
export function ownServer(name: string, port: number | string): Server | undefined {
  const isOwn = /^(localhost|127\.0\.0\.1|0\.0\.0\.0|::1?)$/i.test(name) || (address && name === address);
  return isOwn ? servers.get(port) : undefined;
}

/** Returns the server that gets the requests of a process: the one on $PORT, or else the first. */
export function serverForClients(): Server | undefined {
  return servers.get(Number(env.PORT ?? usualPort)) ?? servers.values().next().value;
}
