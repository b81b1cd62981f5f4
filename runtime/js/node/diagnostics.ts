// node:diagnostics_channel. Of the built-in modules, only node:http and node:net publish.

import type { Callback } from '../core/context';
import { report } from '../core/errors';
import { nextTick } from '../core/ticks';
import { checkFunction, invalidType } from './errors';

type Name = string | symbol;
type Store = { run(value: unknown, f: Callback): unknown };
type Trace = { error?: unknown; result?: unknown };

class Channel {
  #subscribers: Callback[] = [];
  readonly #stores = new Map<Store, Callback>();

  constructor(readonly name: Name) {}

  get hasSubscribers(): boolean {
    return this.#subscribers.length + this.#stores.size > 0;
  }

  subscribe(subscriber: Callback): void {
    checkFunction('subscription', subscriber);
    this.#subscribers = [...this.#subscribers, subscriber];
  }

  unsubscribe(subscriber: Callback): boolean {
    const at = this.#subscribers.indexOf(subscriber);
    if (at >= 0) this.#subscribers = this.#subscribers.toSpliced(at, 1);
    return at >= 0;
  }

  bindStore(store: Store, transform: Callback = (message) => message): void {
    this.#stores.set(store, transform);
  }

  unbindStore(store: Store): boolean {
    return this.#stores.delete(store);
  }

  publish(message: unknown): void {
    for (const subscriber of this.#subscribers) {
      try {
        subscriber(message, this.name);
      } catch (error) {
        report(error);
      }
    }
  }

  runStores(message: unknown, f: Callback, self?: unknown, ...args: unknown[]): unknown {
    const run = (): unknown => {
      this.publish(message);
      return f.apply(self, args);
    };
    return [...this.#stores].reduce(
      (inner, [store, transform]) =>
        () =>
          runInStore(store, transform, message, inner),
      run,
    )();
  }
}

/** A transform that fails must not keep the traced function from running. */
function runInStore(store: Store, transform: Callback, message: unknown, f: Callback): unknown {
  let value: unknown;
  try {
    value = transform(message);
  } catch (error) {
    nextTick(() => report(error));
    return f();
  }
  return store.run(value, f);
}

const channels = new Map<Name, Channel>();

function channel(name: Name): Channel {
  if (typeof name !== 'string' && typeof name !== 'symbol') throw invalidType('channel', 'one of type string or symbol', name);
  if (!channels.has(name)) channels.set(name, new Channel(name));
  return channels.get(name)!;
}

const stages = ['start', 'end', 'asyncStart', 'asyncEnd', 'error'] as const;
type ByStage<T> = Record<(typeof stages)[number], T>;

function channelOf(name: string | ByStage<Channel>, stage: keyof ByStage<Channel>): Channel {
  if (typeof name === 'string') return channel(`tracing:${name}:${stage}`);
  if (typeof name !== 'object' || name === null)
    throw invalidType('nameOrChannels', 'of type string or an instance of TracingChannel or Object', name);
  if (!(name[stage] instanceof Channel)) throw invalidType(`nameOrChannels.${stage}`, 'an instance of Channel', name[stage]);
  return name[stage];
}

function tracingChannel(name: string | ByStage<Channel>): object {
  const all = Object.fromEntries(stages.map((s) => [s, channelOf(name, s)])) as ByStage<Channel>;
  const isWatched = (): boolean => stages.some((stage) => all[stage].hasSubscribers);
  const failed = (trace: Trace, error: unknown): never => {
    all.error.publish(Object.assign(trace, { error }));
    throw error;
  };
  const around = (trace: Trace, f: () => unknown): unknown =>
    all.start.runStores(trace, () => {
      try {
        return f();
      } catch (error) {
        return failed(trace, error);
      } finally {
        all.end.publish(trace);
      }
    });
  const afterwards = (trace: Trace, f: () => unknown): unknown => {
    try {
      return all.asyncStart.runStores(trace, f);
    } finally {
      all.asyncEnd.publish(trace);
    }
  };
  const noted = (trace: Trace, result: unknown): unknown => Object.assign(trace, { result }).result;
  return {
    ...all,
    get hasSubscribers(): boolean {
      return isWatched();
    },
    subscribe: (given: Partial<ByStage<Callback>>) => void stages.map((s) => given[s] && all[s].subscribe(given[s])),
    unsubscribe: (given: Partial<ByStage<Callback>>) =>
      !stages.map((s) => given[s] && all[s].unsubscribe(given[s])).includes(false),

    traceSync(f: Callback, trace: Trace = {}, self?: unknown, ...args: unknown[]): unknown {
      return isWatched() ? around(trace, () => noted(trace, f.apply(self, args))) : f.apply(self, args);
    },

    tracePromise(f: Callback, trace: Trace = {}, self?: unknown, ...args: unknown[]): unknown {
      if (!isWatched()) return f.apply(self, args);
      return around(trace, () =>
        Promise.resolve(f.apply(self, args))
          .then(
            (result) => noted(trace, result),
            (error) => failed(trace, error),
          )
          .finally(() => {
            all.asyncStart.publish(trace);
            all.asyncEnd.publish(trace);
          }),
      );
    },

    traceCallback(f: Callback, position = -1, trace: Trace = {}, self?: unknown, ...args: unknown[]): unknown {
      if (!isWatched()) return f.apply(self, args);
      const callback = args.at(position) as Callback;
      checkFunction('callback', callback);
      function traced(this: unknown, ...results: unknown[]): unknown {
        if (results[0]) all.error.publish(Object.assign(trace, { error: results[0] }));
        else noted(trace, results[1]);
        return afterwards(trace, () => callback.apply(this, results));
      }
      return around(trace, () => f.apply(self, args.with(position, traced)));
    },
  };
}

export default {
  Channel,
  channel,
  tracingChannel,
  hasSubscribers: (name: Name): boolean => channels.get(name)?.hasSubscribers ?? false,
  subscribe: (name: Name, subscriber: Callback): void => channel(name).subscribe(subscriber),
  unsubscribe: (name: Name, subscriber: Callback): boolean => channel(name).unsubscribe(subscriber),
};
