// node:cluster of a process. Its workers are children whose servers share their ports. The host
// gives them the connections in turn, so none passes through the primary.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { sharing } from '../net/ports';
import type { Server } from '../net/server';
import { EventEmitter } from '../node/events';
import process from '../node/process';
import { fork } from '.';
import type { Options } from './call';

/** A ChildProcess in the primary, and the global process in a worker. */
interface Peer extends EventEmitter {
  connected: boolean;
  exitCode?: number | null;
  signalCode?: string | null;
  send(...args: unknown[]): boolean;
  disconnect(): void;
  kill(signal?: string): unknown;
}

interface Settings extends Options {
  exec?: string;
  args?: string[];
}

/** What a primary and a worker tell each other. */
interface Notice {
  cmd: 'NODE_CLUSTER';
  act: 'online' | 'listening' | 'disconnect' | 'exitedAfterDisconnect';
  address?: object;
}

/** Reports whether the other side may get the notice. If not, it is about to end. */
function tell(peer: Peer, notice: Omit<Notice, 'cmd'>): boolean {
  return peer.connected && peer.send({ cmd: 'NODE_CLUSTER', ...notice }, () => undefined);
}

function onNotice(peer: Peer, react: (notice: Notice) => void): void {
  peer.on('internalMessage', (notice) => (notice as Notice).cmd === 'NODE_CLUSTER' && react(notice as Notice));
}

abstract class Worker extends EventEmitter {
  exitedAfterDisconnect: boolean | undefined;

  constructor(
    public id: number,
    public process: Peer,
    public state: string,
  ) {
    super();
    for (const name of ['error', 'message']) process.on(name, (...args: unknown[]) => this.emit(name, ...args));
  }

  abstract disconnect(): this;
  abstract destroy(signal?: string): void;

  kill(signal?: string): void {
    this.destroy(signal);
  }

  send(...args: unknown[]): boolean {
    return this.process.send(...args);
  }

  isDead(): boolean {
    return (this.process.exitCode ?? this.process.signalCode ?? null) !== null;
  }

  isConnected(): boolean {
    return this.process.connected;
  }
}

/** A worker as its primary sees it. */
class Forked extends Worker {
  disconnect(): this {
    this.exitedAfterDisconnect = true;
    tell(this.process, { act: 'disconnect' });
    this.emit(leaves);
    return this;
  }

  destroy(signal = 'SIGTERM'): void {
    this.process.kill(signal);
  }
}

/** The event after which a worker is no longer among cluster.workers. */
const leaves = Symbol('leaves');

/** A worker as it sees itself. */
class Own extends Worker {
  #servers = new Set<Server>();

  listens(server: Server): void {
    this.#servers.add(server.once('close', () => this.#servers.delete(server)));
    server.once('listening', () => {
      const bound = server.address() as { port: number; address: string } | string;
      const [address, port] =
        typeof bound === 'string' ? [bound, -1] : [bound.address === '::' ? null : bound.address, bound.port];
      this.state = 'listening';
      tell(this.process, {
        act: 'listening',
        address: { addressType: port < 0 ? -1 : address?.includes(':') ? 6 : 4, address, port },
      });
    });
  }

  /** Closes the servers, and then the channel. */
  disconnect(): this {
    if (this.state === 'disconnecting' || this.state === 'destroying') return this;
    [this.state, this.exitedAfterDisconnect] = ['disconnecting', true];
    const closed = Array.from(this.#servers, (server) => new Promise((done) => server.close(done as Callback)));
    Promise.all(closed).then(() => this.#leave());
    return this;
  }

  destroy(): void {
    if (this.state === 'destroying') return;
    [this.state, this.exitedAfterDisconnect] = ['destroying', true];
    if (!this.isConnected()) process.exit(0);
    process.once('disconnect', () => process.exit(0));
    this.#leave();
  }

  #leave(): void {
    tell(this.process, { act: 'exitedAfterDisconnect' });
    if (this.isConnected()) this.process.disconnect();
  }
}

function ofWorker(id: number): object {
  const worker = new Own(id, process as unknown as Peer, 'online');
  sharing.listens = (server) => worker.listens(server);
  process.once('disconnect', () => {
    worker.emit('disconnect');
    if (!worker.exitedAfterDisconnect) process.exit(0); // its primary is gone
  });
  onNotice(worker.process, ({ act }) => act === 'disconnect' && worker.disconnect());
  tell(worker.process, { act: 'online' });
  return { isPrimary: false, isMaster: false, isWorker: true, worker, workers: undefined, Worker };
}

/** Passes on the events of a worker's process. gone is called when it has ended and disconnected, or was told to disconnect. */
function watch(cluster: EventEmitter, worker: Forked, gone: () => void): void {
  const announce = (state: string, name: string, ...args: unknown[]): void => {
    worker.state = state;
    worker.emit(name, ...args);
    cluster.emit(name, worker, ...args);
  };
  const end = (state: string, name: string, ...args: unknown[]): void => {
    if (worker.isDead() && !worker.isConnected()) gone();
    worker.exitedAfterDisconnect ??= false;
    announce(state, name, ...args);
  };
  worker.once(leaves, gone).on('message', (...args: unknown[]) => cluster.emit('message', worker, ...args));
  worker.process.once('exit', (...outcome: unknown[]) => end('dead', 'exit', ...outcome));
  worker.process.once('disconnect', () => end('disconnected', 'disconnect'));
  onNotice(worker.process, ({ act, address }) => {
    if (act === 'exitedAfterDisconnect') worker.exitedAfterDisconnect = true;
    else announce(act, act, ...(address ? [address] : []));
  });
}

function ofPrimary(cluster: EventEmitter & { settings: Settings }): object {
  const workers: Record<number, Forked> = {};
  let lastID = 0;

  function setupPrimary(given?: Settings): void {
    const usual = { args: process.argv.slice(2), exec: process.argv[1], execArgv: process.execArgv, silent: false };
    const settings = { ...usual, ...cluster.settings, ...given };
    cluster.settings = settings;
    nextTick(() => cluster.emit('setup', settings));
  }

  function forkWorker(env?: object): Forked {
    setupPrimary();
    const [{ exec, args, ...options }, id] = [cluster.settings, ++lastID];
    const child = fork(exec, args, { ...options, env: { ...process.env, ...env, NODE_UNIQUE_ID: id } });
    const worker = new Forked(id, child as unknown as Peer, 'none');
    workers[id] = worker;
    watch(cluster, worker, () => delete workers[id]);
    nextTick(() => cluster.emit('fork', worker));
    return worker;
  }

  function disconnect(done?: Callback): void {
    const connected = Object.values(workers).filter((worker) => worker.isConnected());
    const all = connected.map((worker) => new Promise((resolve) => worker.disconnect().once('disconnect', resolve as Callback)));
    if (typeof done === 'function') Promise.all(all).then(() => nextTick(done));
  }

  const policies = { SCHED_NONE: 1, SCHED_RR: 2, schedulingPolicy: 2 };
  return { ...policies, settings: {}, workers, Worker, setupPrimary, setupMaster: setupPrimary, fork: forkWorker, disconnect };
}

/** Returns the exports that the module gets in addition to those of an emitter. */
export default function exportsOf(cluster: EventEmitter & { settings: Settings }): object {
  const id = Number(process.env.NODE_UNIQUE_ID);
  delete process.env.NODE_UNIQUE_ID; // its own children are no workers
  return id > 0 && Reflect.has(process, 'send') ? ofWorker(id) : ofPrimary(cluster);
}
