// The further exports of node:stream, and the further methods of its classes.

import type { Callback } from '../core/context';
import { abortError, checkFunction, nodeError } from '../node/errors';
import streams, { Readable } from '../node/stream';
import { addAbortSignal, Closable } from '../node/stream_base';
import { finished } from '../node/stream_finished';
import { follow } from '../node/stream_readable';
import { compose, duplexFrom } from './compose';
import { abortable, type Options, operators, resultsOf } from './operators';

/** Returns the first chunk for which a function has the wanted result, in an array. */
async function search(stream: Readable, f: Callback, wanted: boolean, options?: Options): Promise<unknown[]> {
  for await (const { chunk, value } of resultsOf(stream, f, options)) if (Boolean(value) === wanted) return [chunk];
  return [];
}

Object.assign(streams.Duplex, { from: duplexFrom });

Object.assign(Readable.prototype, operators, {
  compose(this: Readable, next: unknown, options?: Options): Readable {
    return abortable(compose(this, next), options);
  },

  async find(this: Readable, f: Callback, options?: Options): Promise<unknown> {
    return (await search(this, f, true, options))[0];
  },

  async some(this: Readable, f: Callback, options?: Options): Promise<boolean> {
    return (await search(this, f, true, options)).length > 0;
  },

  async every(this: Readable, f: Callback, options?: Options): Promise<boolean> {
    return (await search(this, f, false, options)).length === 0;
  },

  async reduce(this: Readable, f: Callback, ...rest: [initial?: unknown, options?: Options]): Promise<unknown> {
    checkFunction('reducer', f);
    const [result, signal] = [rest.slice(0, 1), rest[1]?.signal];
    if (signal) addAbortSignal(signal, this);
    for await (const chunk of this) result[0] = result.length > 0 ? await f(result[0], chunk, { signal }) : chunk;
    if (result.length === 0) throw nodeError(TypeError, 'ERR_MISSING_ARGS', 'reduce needs an initial value for an empty stream');
    return result[0];
  },

  /** Reads from a stream of the oldest kind, which only emits events. */
  wrap(this: Readable, old: Record<string, Callback>): Readable {
    follow(this, old);
    for (const [name, f] of Object.entries(old))
      if (typeof f === 'function' && !(name in this)) Reflect.set(this, name, f.bind(old));
    return this;
  },
});

const isDone = (stream: Closable): unknown => stream._readableState?.endEmitted ?? stream._writableState?.finished;

Object.assign(Closable.prototype, {
  [Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose')](this: Closable): Promise<void> {
    const reason = isDone(this) ? null : abortError();
    this.destroy(reason);
    return new Promise((resolve, reject) =>
      finished(this, {}, (error) => (error && error !== reason ? reject(error) : resolve())),
    );
  },
});

export default {
  compose,
  destroy: (stream: Closable, error?: unknown) => void stream.destroy(error ?? (isDone(stream) ? null : abortError())),
  isDestroyed: (stream?: Closable) => (typeof stream?.on === 'function' ? Boolean(stream.destroyed) : null),
};
