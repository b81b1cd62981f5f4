// The order in which the calls of a database of the package sqlite3 run.
//
// In that package, some calls need the database for themselves, and wait until it is idle. Other
// calls may pass them. Programs rely on that: a query from a callback runs before a waiting close.
// Where the package's threads would race, the earlier call goes first.

import { finishInRun, soon } from '../node/tasks';

/** Does some work, and returns the function that calls the program back. It doesn't throw. */
export type Work = () => Promise<() => void>;

interface Numbered {
  /** The position among all calls of the program. */
  readonly number: number;
}

let calls = 0;
export const nextNumber = (): number => ++calls;

interface Link<T> {
  readonly item: T;
  next: Link<T> | undefined;
}

/** A queue in the order of the calls. An import can have a million, for which Array's shift is too slow. */
export class Line<T extends Numbered> {
  #first: Link<T> | undefined;
  #last: Link<T> | undefined;
  /** The link that was added last. The next one usually belongs behind it. */
  #added: Link<T> | undefined;

  get first(): T | undefined {
    return this.#first?.item;
  }

  add(item: T): void {
    let before = this.#last;
    if (before && before.item.number > item.number) {
      before = undefined;
      const start = this.#added && this.#added.item.number < item.number ? this.#added : this.#first!;
      for (let link = start; link.item.number < item.number; link = link.next!) before = link;
    }
    const link = { item, next: before ? before.next : this.#first };
    if (before) before.next = link;
    else this.#first = link;
    if (!link.next) this.#last = link;
    this.#added = link;
  }

  take(): T | undefined {
    const item = this.first;
    if (this.#added === this.#first) this.#added = undefined;
    this.#first = this.#first?.next;
    if (!this.#first) this.#last = undefined;
    return item;
  }
}

interface Job extends Numbered {
  work: Work;
  report(callBack: () => void): void;
}

export interface Call extends Numbered {
  /** It begins when the database is idle, and no other call begins before its end. */
  exclusive: boolean;
  begin(): void;
  /** The database has closed, or has never opened. */
  refuse(message: string): void;
}

export class Schedule {
  state: 'opening' | 'open' | 'closed' = 'opening';
  /** The program has called serialize. */
  serial = false;
  readonly #waiting = new Line<Call>();
  readonly #jobs = new Line<Job>();
  /** The jobs that keep the database busy. */
  #pending = 0;
  #working = false;
  /** The call that has begun last is exclusive. */
  #locked = false;
  #inCallback = false;
  #waitingSinceThisTask = false;

  /** Begins a call, or lets it wait. */
  request(call: Call): void {
    const exclusive = call.exclusive || this.serial;
    // Calls from later tasks don't pass, because a busy server would then never be idle.
    const mayPass = !this.#waiting.first || this.#inCallback || this.#waitingSinceThisTask;
    if (this.state === 'closed') call.refuse('Database is closed');
    else if (this.state === 'opening' || (this.#pending > 0 && (this.#locked || exclusive || !mayPass)))
      this.#wait({ ...call, exclusive });
    else {
      this.#locked = call.exclusive;
      call.begin();
    }
  }

  #wait(call: Call): void {
    if (!this.#waiting.first) {
      this.#waitingSinceThisTask = true;
      queueMicrotask(() => (this.#waitingSinceThisTask = false));
    }
    this.#waiting.add(call);
  }

  /**
   * Adds a job, whose callback comes in a later task. The job of a statement keeps the database busy during its callback.
   * Then `after` runs, also if the callback has thrown. The database's own jobs have no `after`.
   */
  add(number: number, work: Work, after?: () => void): void {
    const report = (callBack: () => void): void => {
      if (!after) this.#pending--;
      this.#inCallback = true;
      try {
        callBack();
      } finally {
        this.#inCallback = false;
        if (after) this.#pending--;
        this.#finish(after);
      }
    };
    this.#pending++;
    this.#jobs.add({ number, work, report });
    if (!this.#working) finishInRun(this.#work());
  }

  async #work(): Promise<void> {
    this.#working = true;
    await undefined; // the program's task ends first
    for (let job = this.#jobs.take(); job; job = this.#jobs.take()) {
      const [{ report }, callBack] = [job, await job.work()];
      await new Promise<void>((next) =>
        soon(() => {
          next();
          report(callBack);
        }),
      );
    }
    this.#working = false;
  }

  #finish(after: (() => void) | undefined): void {
    try {
      after?.(); // it may call the program back, too
    } finally {
      this.#proceed();
    }
  }

  /** Begins the waiting calls whose turn it is. */
  #proceed(): void {
    for (let call = this.#waiting.first; call; call = this.#waiting.first) {
      if (this.state === 'open' && this.#pending > 0 && (this.#locked || call.exclusive)) return;
      this.#waiting.take();
      this.#locked = call.exclusive;
      if (this.state === 'closed') call.refuse('Database handle is closed');
      else call.begin();
    }
  }
}
