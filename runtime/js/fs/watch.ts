// The functions of node:fs that watch files. The events come from the guest's own calls of the host, so
// they miss the changes of its children and its parent. Handlers don't load this file.

import { type Callback, carry } from '../core/context';
import { report as reportUncaught } from '../core/errors';
import type { AbortSignal } from '../events';
import { Buffer } from '../node/buffer';
import { checkFunction, checkInteger, invalidType, invalidValue, nodeError } from '../node/errors';
import events, { EventEmitter, listen } from '../node/events';
import paths from '../node/path';
import { soon } from '../node/tasks';
import { Timeout } from '../node/timers';
import { hold } from '../process/alive';
import fs from '../fs';
import { constants as c } from './constants';
import { atPaths, host, type Options, optionsOf, type Path, settled, textOf } from './host';
import { realpath, stat } from './names';
import { type Stats, statsOf } from './stats';

type WatchOptions = Options & { persistent?: boolean; interval?: number; ignore?: unknown };
type Kind = 'rename' | 'change';

const watchers = new Set<FSWatcher>();

class FSWatcher extends EventEmitter {
  readonly #path: string;
  readonly #options: WatchOptions;
  readonly #ignored: ((name: string) => unknown)[];
  readonly #waiting: [Kind, string][] = [];

  constructor(path: Path, options: WatchOptions, signal?: AbortSignal) {
    super();
    atPaths('watch', [path], (at) => host.fsLookup(at, true));
    this.#path = realpath(path);
    this.#options = options;
    this.#ignored = [options.ignore ?? []].flat().map(matcherOf);
    watchers.add(this);
    hold(this, options.persistent ?? true);
    const close = (): void => this.close();
    if (signal?.aborted) close();
    else if (signal) this.once('close', listen(signal, 'abort', close));
  }

  /** Like Linux, it merges an event with an equal one that still waits. */
  static notify(watcher: FSWatcher, kind: Kind, file: string): void {
    const name = file === watcher.#path ? paths.basename(file) : below(watcher.#path, file);
    if (!name || (name.includes('/') && !watcher.#options.recursive)) return;
    if (watcher.#ignored.some((matches) => matches(name))) return;
    const last = watcher.#waiting.at(-1);
    if (kind === 'change' && last?.[0] === kind && last[1] === name) return;
    if (watcher.#waiting.push([kind, name]) === 1) soon(watcher.#deliver);
  }

  readonly #deliver = carry((): void => {
    const encoding = this.#options.encoding ?? 'utf8';
    for (const [kind, name] of this.#waiting.splice(0)) {
      const bytes = Buffer.from(name);
      try {
        if (watchers.has(this)) this.emit('change', kind, encoding === 'buffer' ? bytes : bytes.toString(encoding));
      } catch (error) {
        reportUncaught(error);
      }
    }
  });

  ref(): this {
    hold(this, watchers.has(this));
    return this;
  }

  unref(): this {
    hold(this, false);
    return this;
  }

  close(): void {
    if (watchers.delete(this.unref())) soon(() => this.emit('close'));
  }
}

const wildcards: Record<string, string | undefined> = { '**/': '(.*/)?', '**': '.*', '*': '[^/]*', '?': '[^/]' };

/** Takes an entry of the option ignore. A pattern without a slash applies in each directory. */
function matcherOf(given: unknown): (name: string) => unknown {
  if (typeof given === 'function') return given as Callback;
  if (given instanceof RegExp) return (name) => given.test(name);
  if (typeof given !== 'string') throw invalidType('options.ignore', 'one of type string, function or RegExp', given);
  if (given === '') throw invalidValue('options.ignore', given);
  if (/^!|[[{(]/.test(given))
    throw nodeError(
      TypeError,
      'ERR_OPTION_NOT_IMPLEMENTED',
      `wasmatrix lacks patterns such as ${given}; use *, ** and ?, or a RegExp`,
    );
  const source = given.replace(/\*\*\/?|\W/g, (sign) => wildcards[sign] ?? `\\${sign}`);
  const pattern = new RegExp(`^${source}$`);
  return (name) => pattern.test(given.includes('/') ? name : paths.basename(name));
}

/** Returns the path of a file in a directory, or '' if it is elsewhere. */
function below(dir: string, file: string): string {
  const prefix = dir === '/' ? dir : `${dir}/`;
  return file.startsWith(prefix) ? file.slice(prefix.length) : '';
}

function watch(path: Path, given?: WatchOptions | string | Callback, listener?: Callback): FSWatcher {
  if (typeof given === 'function') return watch(path, {}, given);
  const options = optionsOf<WatchOptions>(typeof given === 'object' ? { ...given, signal: undefined } : given);
  for (const name of ['persistent', 'recursive'] as const) {
    if (typeof (options[name] ?? true) !== 'boolean') throw invalidType(`options.${name}`, 'of type boolean', options[name]);
  }
  const watcher = new FSWatcher(path, options, Object(given).signal);
  return listener ? watcher.on('change', listener) : watcher;
}

async function* changesOf(path: Path, options?: WatchOptions): AsyncGenerator<object> {
  const watcher = watch(path, options);
  try {
    for await (const [eventType, filename] of events.on(watcher, 'change', { signal: options?.signal })) {
      yield { eventType, filename };
    }
  } finally {
    watcher.close();
  }
}

const pollers = new Map<string, StatWatcher>();

/** As in Node.js, it polls. */
class StatWatcher extends EventEmitter {
  readonly #path: string;
  readonly #timer: Timeout;

  constructor(path: string, { bigint, interval = 5007, persistent = true }: WatchOptions) {
    super();
    checkInteger('interval', interval, 0, 2 ** 31 - 1);
    const missing = statsOf([0, 0, 0, 0, 0, 0, 0, 0], bigint);
    Object.assign(missing, { dev: missing.size, mode: missing.size, blksize: missing.size });
    const look = (): Stats => stat(path, { bigint, throwIfNoEntry: false }) ?? missing;
    let last = look();
    const poll = (): void => {
      const before = last;
      last = look();
      const differs = (key: string): boolean => Reflect.get(last, key) !== Reflect.get(before, key);
      if (['ino', 'size', 'mtimeMs', 'ctimeMs'].some(differs)) this.emit('change', last, before);
    };
    if (last === missing) soon(() => pollers.get(path) === this && this.emit('change', missing, missing));
    this.#path = path;
    this.#timer = new Timeout(poll, Math.max(interval, 1), [], true);
    if (!persistent) this.unref();
  }

  ref(): this {
    this.#timer.ref();
    return this;
  }

  unref(): this {
    this.#timer.unref();
    return this;
  }

  stop(): void {
    if (pollers.get(this.#path) !== this) return;
    pollers.delete(this.#path);
    this.#timer.close();
    soon(() => this.emit('stop'));
  }
}

function watchFile(given: Path, options?: WatchOptions | Callback, listener?: Callback): StatWatcher {
  if (typeof options === 'function') return watchFile(given, {}, options);
  const path = paths.resolve(textOf(given));
  checkFunction('listener', listener);
  if (!pollers.has(path)) pollers.set(path, new StatWatcher(path, options ?? {}));
  return pollers.get(path)!.on('change', listener!);
}

function unwatchFile(path: Path, listener?: Callback): void {
  const poller = pollers.get(paths.resolve(textOf(path)));
  if (listener) poller?.removeListener('change', listener);
  else poller?.removeAllListeners('change');
  if (poller?.listenerCount('change') === 0) poller.stop();
}

/** Tells the watchers. A change of content follows a link, and a change of a name doesn't. */
function report(kind: Kind, path?: string): void {
  if (watchers.size === 0 || !path) return;
  const [existing, rest] = kind === 'change' ? [path, ''] : [paths.dirname(path), paths.basename(path)];
  if (!fs.existsSync(existing)) return;
  const file = paths.join(realpath(existing), rest);
  for (const watcher of watchers) FSWatcher.notify(watcher, kind, file);
}

/** The paths of all descriptors, because a watcher may begin while a file is open. */
const opened = new Map<number, string>();
const { fsOpen, fsClose, fsChange } = host;

host.fsOpen = (path, flags) => {
  const creates = watchers.size > 0 && flags & c.O_CREAT && !fs.existsSync(path);
  const fd = fsOpen(path, flags);
  opened.set(fd, settled(path));
  if (creates || flags & c.O_TRUNC) report(creates ? 'rename' : 'change', path);
  return fd;
};

host.fsClose = (fd) => {
  opened.delete(fd);
  fsClose(fd);
};

host.fsChange = (given, call, givenOther) => {
  const [path, other] = [settled(given), call === 'link' || call === 'rename' ? settled(givenOther) : ''];
  fsChange(given, call, givenOther);
  if (call === 'rename') {
    for (const [fd, at] of opened) if (at === path || below(path, at)) opened.set(fd, other + at.slice(path.length));
  }
  if (call !== 'link') report('rename', path);
  report('rename', other);
};

for (const name of ['fsWrite', 'fsResize', 'fsTouch'] as const) {
  const call: Callback = host[name];
  Reflect.set(host, name, (fd: number, ...rest: unknown[]) => {
    const result = call(fd, ...rest);
    report('change', opened.get(fd));
    return result;
  });
}

Object.assign(fs, { watch, watchFile, unwatchFile });
Object.assign(fs.promises, { watch: changesOf });
