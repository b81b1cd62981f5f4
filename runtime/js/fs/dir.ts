import type { Callback } from '../core/context';
import { checkFunction, nodeError } from '../node/errors';
import { inNextTask, withPromise } from '../node/tasks';
import type { Dirent } from './stats';

/** The result of opendir. It has the entries of that moment. */
export class Dir {
  #entries: Iterator<Dirent> | undefined;
  readonly #path: string;
  /** The number of asynchronous calls that haven't ended. */
  #pending = 0;

  constructor(path: string, entries: Dirent[] = []) {
    this.#path = path;
    this.#entries = entries.values();
  }

  get path(): string {
    if (!(#path in this)) throw nodeError(TypeError, 'ERR_INVALID_THIS', 'Value of "this" must be of type Dir');
    return this.#path;
  }

  #remaining(): Iterator<Dirent> {
    if (!this.#entries) throw nodeError(Error, 'ERR_DIR_CLOSED', 'Directory handle was closed');
    return this.#entries;
  }

  #read(): Dirent | null {
    return this.#remaining().next().value ?? null;
  }

  #close(): void {
    this.#remaining();
    this.#entries = undefined;
  }

  #checkIdle(): void {
    if (this.#pending > 0)
      throw nodeError(Error, 'ERR_DIR_CONCURRENT_OPERATION', 'Cannot use a directory synchronously during an asynchronous call');
  }

  /** Calls a function in the form with a callback if there is one, and otherwise in the form with a promise. */
  #callLater(f: Callback, done?: Callback): unknown {
    if (done !== undefined) checkFunction('callback', done);
    this.#pending++;
    if (!done) return withPromise(f)().finally(() => this.#pending--);
    return inNextTask(f, (...results) => {
      this.#pending--;
      done(...results);
    });
  }

  readSync(): Dirent | null {
    this.#checkIdle();
    return this.#read();
  }

  read(done?: Callback): unknown {
    return this.#callLater(() => this.#read(), done);
  }

  closeSync(): void {
    this.#checkIdle();
    this.#close();
  }

  close(done?: Callback): unknown {
    return this.#callLater(() => this.#close(), done);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Dirent> {
    try {
      for (let entry = this.#read(); entry; entry = this.#read()) yield entry;
    } finally {
      this.#entries = undefined;
    }
  }

  [Symbol.dispose ?? Symbol.for('Symbol.dispose')](): void {
    this.#entries = undefined;
  }

  async [Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose')](): Promise<void> {
    this.#entries = undefined;
  }
}
