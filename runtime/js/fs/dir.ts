import type { Callback } from '../core/context';
import { nodeError } from '../node/errors';
import { withCallback, withPromise } from '../node/tasks';
import type { Dirent } from './stats';

/** Calls a function in the form with a callback if there is one, and otherwise in the form with a promise. */
function callLater(f: Callback, done?: Callback): unknown {
  return done === undefined ? withPromise(f)() : withCallback(f)(done);
}

/** The result of opendir. It has the entries of that moment. */
export class Dir {
  #entries: Iterator<Dirent> | undefined;

  constructor(
    readonly path: string,
    entries: Dirent[] = [],
  ) {
    this.#entries = entries.values();
  }

  #remaining(): Iterator<Dirent> {
    if (!this.#entries) throw nodeError(Error, 'ERR_DIR_CLOSED', 'Directory handle was closed');
    return this.#entries;
  }

  readSync(): Dirent | null {
    return this.#remaining().next().value ?? null;
  }

  read(done?: Callback): unknown {
    return callLater(() => this.readSync(), done);
  }

  closeSync(): void {
    this.#remaining();
    this.#entries = undefined;
  }

  close(done?: Callback): unknown {
    return callLater(() => this.closeSync(), done);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Dirent> {
    try {
      for (let entry = this.readSync(); entry; entry = this.readSync()) yield entry;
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
