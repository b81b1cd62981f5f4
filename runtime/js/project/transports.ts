// What stands in for the package thread-stream, with which pino runs its transports in a thread.
// Here they run in the process's only thread.

import type { Callback } from '../core/context';
import { EventEmitter } from '../node/events';
import process from '../node/process';
import { soon } from '../node/tasks';

interface Destination extends EventEmitter {
  write(text: string): boolean;
  end(): void;
  flush?(done: Callback): unknown;
  flushSync?(): void;
}

/** The API of the package real-require, which imports from code that the deploy can't translate. */
export interface Loader {
  realImport(name: string): Promise<unknown>;
  realRequire(name: string): unknown;
}

const log = process.stdout as Destination;

/** The message with the settings of the last logger. */
let settings: unknown;

/** Stands in for node:worker_threads in pino-abstract-transport, which waits for that message. */
export const threadOfTransports = {
  workerData: { workerData: { pinoWillSendConfig: true } },
  parentPort: { on: (_: string, listener: Callback) => soon(() => settings && listener(settings)), off(): void {} },
};

/** Returns the class of thread-stream. */
export function threadStreamWith(loader: Loader): unknown {
  return class ThreadStream extends EventEmitter {
    ready = false;
    closed = false;
    writableEnded = false;
    #destination: Destination | undefined;
    /** The lines that were written while the transport started. */
    #early: string[] = [];

    constructor({ filename, workerData }: { filename: string; workerData: unknown }) {
      super();
      this.on('message', (message) => {
        if (message?.code === 'PINO_CONFIG') settings = message;
      });
      this.#start(filename, workerData).catch((error) => soon(() => this.emit('error', error)));
    }

    async #start(filename: string, options: unknown): Promise<void> {
      let create = await loader.realImport(filename);
      for (let n = 0; n < 2 && typeof create === 'object'; n++) create = Object(create).default; // TypeScript adds a second one
      const destination = (await (create as Callback)(options)) as Destination;
      destination.on('error', (error) => this.emit('error', error));
      destination.on('close', () => {
        this.closed = true;
        this.emit('finish');
        this.emit('close');
      });
      for (const line of this.#early.splice(0)) destination.write(line);
      [this.#destination, this.ready] = [destination, true];
      this.emit('ready');
      if (this.writableEnded) destination.end();
    }

    get writable(): boolean {
      return !this.writableEnded && !this.closed;
    }

    write(line: string): boolean {
      if (this.writableEnded) log.write(line);
      else if (this.#destination) this.#destination.write(line);
      else this.#early.push(line);
      return true;
    }

    end(): void {
      if (!this.writableEnded) this.#destination?.end();
      this.writableEnded = true;
    }

    flush(done: Callback = () => {}): void {
      if (!this.ready) this.once('ready', () => this.flush(done));
      else if (this.#destination?.flush?.length) this.#destination.flush(done);
      else soon(() => done());
    }

    /** The process is about to end, so lines that wait for the transport go to the log. */
    flushSync(): void {
      for (const line of this.#early.splice(0)) log.write(line);
      if (!this.writableEnded) this.#destination?.flushSync?.();
    }

    ref(): void {}

    unref(): void {}
  };
}
