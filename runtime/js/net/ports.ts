// The ports on which the script listens. They exist only within its guest, or its process.

import { host } from '../core/host';
import { isProcess } from '../core/run';
import type { Server } from './server';
import type { Wire } from './wire';

/** The servers by their port or path, in the order in which they began to listen. */
export const servers = new Map<number | string, Server>();

/** The variable PORT of a process, as for Go programs. */
export const usualPort = 8080;

/** A process sets these. All its guests have one address, and dial connects to a server of another one. */
export const relatives: { pid: number; address?: string; dial?: (port: number | string) => Wire | undefined } = { pid: 1 };

/** A worker of node:cluster sets this. It learns of each server that shares its port with the other workers. */
export const sharing: { listens?: (server: Server) => void } = {};

const isTaken = (port: number | string): boolean => servers.has(port) || (isProcess && host.childHasPort(`${port}`));
const isOwnHost = (name: string): boolean =>
  /^(localhost|127\.0\.0\.1|0\.0\.0\.0|::1?)$/i.test(name) || (relatives.address !== undefined && name === relatives.address);

const [firstFree, freePorts] = [32768, 28000];
let taken = 0;

export function freePort(): number {
  const port = firstFree + (((relatives.pid - 1) * 997 + taken++) % freePorts); // children choose at the same time
  return isTaken(port) ? freePort() : port;
}

let shared = 0;

/** Returns the port for listen(0) in a worker of node:cluster. All workers get the same ones, in the same order. */
export const sharedFreePort = (): number => firstFree + freePorts + (shared++ % 4096);

/** Returns the address of a process's eth0. See wasmatrixAddress in builder/gobuild/guest/_linux/net. */
export function ownAddress(): string {
  relatives.address ??= `172.29.${Math.floor(Math.random() * 256)}.${1 + Math.floor(Math.random() * 254)}`;
  return relatives.address;
}

/** Returns the server that a connection reaches, if it stays within the script. */
export function ownServer(name: string, port: number | string): Server | undefined {
  return isOwnHost(name) ? servers.get(port) : undefined;
}

/** Reports whether a connection stays within the script, or reaches another guest of its process. */
export function isOwnPort(name: string, port: number | string): boolean {
  return isOwnHost(name) && isTaken(port);
}

/** Returns the server on a port that the node has named. */
export function serverOn(port: string): Server | undefined {
  return servers.get(port) ?? servers.get(Number(port));
}
