// What the bundler puts in place of the packages bcryptjs and bcrypt.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { nextTick } from '../core/ticks';
import { utf8Encode } from '../encoding';
import { concat } from '../http/payload';
import { soon } from '../node/tasks';

declare module '../core/host' {
  interface Host {
    cryptoBcrypt(key: Uint8Array, salt: Uint8Array, cost: number): number;
    cryptoBcryptStep(handle: number): number | Uint8Array;
  }
}

/** Work that yields the share of it that is done. */
type Steps<T> = Generator<number, T>;

const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
const [usual, own] = [`${letters}+/`, `./${letters}`];
const translate = (text: string, from: string, to: string): string =>
  text.replace(/./g, (digit) => to[from.indexOf(digit)] ?? '');

const encodeBase64 = (bytes: ArrayLike<number>, length = bytes.length): string =>
  translate(Uint8Array.from(bytes).slice(0, length).toBase64(), usual, own);
const decodeBase64 = (text: string, length: number): number[] => [
  ...Uint8Array.fromBase64(translate(text, own, usual)).slice(0, length),
];

/** The number of a password's bytes that count, and the length of a hash. */
const [keyBytes, hashLength] = [72, 60];

const isPassword = (given: unknown): given is string | Uint8Array => typeof given === 'string' || given instanceof Uint8Array;

/** bcryptjs encodes half a surrogate pair like any other character. */
function looseUTF8(text: string): Uint8Array {
  if (text.isWellFormed()) return utf8Encode(text);
  const half = (unit: number): Uint8Array => Uint8Array.of(0xed, 0x80 | ((unit >> 6) & 63), 0x80 | (unit & 63));
  return concat(Array.from(text, (one) => (one.isWellFormed() ? utf8Encode(one) : half(one.charCodeAt(0)))));
}

function newSalt(variant: string, cost: number): string {
  const salt = new Uint8Array(16);
  host.cryptoRandom(salt);
  return `$2${variant}$${cost < 10 ? '0' : ''}${cost}$${encodeBase64(salt)}`;
}

const validCost = (cost: number): number => Math.min(Math.max(cost, 4), 31);

/** Computes a hash from the bytes of a password, which end with a zero in all variants but the first. */
function* compute(key: Uint8Array, variant: string, cost: string, digits: string): Steps<string> {
  const salt = Uint8Array.from(decodeBase64(digits, 16));
  for (const handle = host.cryptoBcrypt(key.length > 0 ? key : new Uint8Array(1), salt, +cost); ; ) {
    const result = host.cryptoBcryptStep(handle);
    if (typeof result !== 'number') return `$2${variant}$${cost}$${encodeBase64(salt)}${encodeBase64(result)}`;
    yield 1 - result / 2 ** +cost;
  }
}

function* matches(hash: Steps<string>, stored: string): Steps<boolean> {
  const [got, want] = [yield* hash, stored].map(utf8Encode);
  return got.length === want.length && host.cryptoEqual(got, want);
}

/** Returns work that takes one step. */
function* step<T>(work: () => T): Steps<T> {
  yield* [];
  return work();
}

function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const next = steps.next();
    if (next.done) return next.value;
  }
}

/** Lets other requests go on between the steps. success is what the callback gets in place of an error. */
function gradually(steps: Steps<unknown>, done: Callback, success: null | undefined, progress?: unknown): void {
  soon(() => {
    let next: IteratorResult<number, unknown>;
    try {
      next = steps.next();
    } catch (error) {
      return done(error);
    }
    if (typeof progress === 'function') progress(next.done ? 1 : next.value);
    if (next.done) done(success, next.value);
    else gradually(steps, done, success, progress);
  });
}

/** Starts work with a callback. Without one, it returns a promise. */
function callOrPromise(done: unknown, start: (done: Callback) => void): Promise<unknown> | undefined {
  if (done) return void start(done as Callback);
  return new Promise((resolve, reject) => start((error, value) => (error ? reject(error) : resolve(value))));
}

/** Returns the package bcrypt. Apps compare the messages of its errors. */
function ofAddOn(): object {
  const saltForm = /^\$2([ab]?)\$(0[4-9]|[12]\d|3[01])\$([./A-Za-z\d]{22})/;
  const wrongTypes = 'data must be a string or Buffer and salt must either be a salt string or a number of rounds';

  function genSaltSync(cost?: unknown, variant?: unknown): string {
    if (cost && typeof cost !== 'number') throw new Error('rounds must be a number');
    if (variant && variant !== 'a' && variant !== 'b') throw new Error('minor must be either "a" or "b"');
    return newSalt(variant === 'a' ? 'a' : 'b', validCost(((cost as number) || 10) & 255)); // the add-on takes one byte
  }

  function* hash(password: string | Uint8Array, salt: string): Steps<string> {
    const [, variant, cost, digits] = saltForm.exec(salt) ?? [];
    if (!cost) throw new Error('Invalid salt. Salt must be in the form of: $Vers$log2(NumRounds)$saltvalue');
    const bytes = typeof password === 'string' ? utf8Encode(password) : password;
    const key = concat([bytes.subarray(0, keyBytes), new Uint8Array(1)]);
    // Before the variant b, the length had only one byte. Stored hashes rely on that mistake.
    const length = variant === 'b' ? key.length : (bytes.length + variant.length) % 256 || 1;
    return yield* compute(key.subarray(0, length), variant, cost, digits);
  }

  // These three check their arguments before they return the work.
  function salting(cost: unknown, variant: unknown): Steps<string> {
    const salt = genSaltSync(cost, variant);
    return step(() => salt);
  }

  function hashing(password: unknown, salt: unknown): Steps<string> {
    if ((password ?? null) === null || (salt ?? null) === null) throw new Error('data and salt arguments required');
    if (!isPassword(password) || (typeof salt !== 'string' && typeof salt !== 'number')) throw new Error(wrongTypes);
    return hash(password, typeof salt === 'number' ? genSaltSync(salt) : salt);
  }

  function comparing(password: unknown, stored: unknown, wrong: string): Steps<boolean> {
    if ((password ?? null) === null || (stored ?? null) === null) throw new Error('data and hash arguments required');
    if (!isPassword(password) || typeof stored !== 'string') throw new Error(wrong);
    const [known] = stored.slice(0, hashLength + 1).split('\0');
    return saltForm.test(known) ? matches(hash(password, known), known) : step(() => false);
  }

  /** Wrong arguments reach the callback in the next tick. */
  function later(work: () => Steps<unknown>, done: unknown): Promise<unknown> | undefined {
    if (done && typeof done !== 'function') return Promise.reject(new Error('cb must be a function or null to return a Promise'));
    return callOrPromise(done, (finish) => {
      try {
        gradually(work(), finish, undefined);
      } catch (error) {
        nextTick(() => finish(error));
      }
    });
  }

  const isFunction = (given: unknown): boolean => typeof given === 'function';
  return {
    genSaltSync,
    genSalt(...args: unknown[]) {
      const [cost, variant] = isFunction(args[0]) ? [] : args.slice(0, isFunction(args[1]) ? 1 : 2);
      return later(() => salting(cost, variant), args.find(isFunction) ?? args[2]);
    },
    hashSync: (password: unknown, salt: unknown) => atOnce(hashing(password, salt)),
    hash(password: unknown, salt: unknown, done: unknown) {
      const early = [password, salt].find(isFunction);
      return early ? later(() => hashing(early, early), early) : later(() => hashing(password, salt), done);
    },
    compareSync: (password: unknown, stored: unknown) =>
      atOnce(comparing(password, stored, 'data must be a string or Buffer and hash must be a string')),
    compare(password: unknown, stored: unknown, done: unknown) {
      const early = [password, stored].find(isFunction);
      return later(() => comparing(early ? null : password, stored, 'data and hash must be strings'), early ?? done);
    },
    getRounds(stored: unknown): number {
      if (typeof stored !== 'string')
        throw new Error((stored ?? null) === null ? 'hash argument required' : 'hash must be a string');
      const cost = Number(/^\$[^\0][^\0$]?\$([+-]?\d{1,9})/.exec(stored)?.[1]) >>> 0;
      if (!cost) throw new Error('invalid hash provided');
      return cost;
    },
  };
}

/** Returns the package bcryptjs. */
function ofJavaScript(major: number): object {
  const illegal = (...args: unknown[]): Error => new Error(`Illegal arguments: ${args.map((one) => typeof one).join(', ')}`);

  function text(given: unknown): string {
    if (typeof given !== 'string') throw illegal(given);
    return given;
  }

  function genSaltSync(cost?: unknown, unused?: unknown): string {
    if (cost && typeof cost !== 'number') throw illegal(cost, unused);
    const valid = validCost((cost as number) || 10);
    if (!Number.isInteger(valid)) throw new Error(`Illegal number of rounds: ${cost} is no integer`);
    return newSalt(major < 3 ? 'a' : 'b', valid);
  }

  function* hash(password: unknown, given: unknown = 10): Steps<string> {
    const salt = typeof given === 'number' ? genSaltSync(given) : given;
    if (typeof password !== 'string' || typeof salt !== 'string') throw illegal(password, given);
    if (!salt.startsWith('$2')) throw new Error(`Invalid salt version: ${salt.slice(0, 2)}`);
    if (!/^\$2[aby]?\$/.test(salt)) throw new Error(`Invalid salt revision: ${salt.slice(2, 4)}`);
    const [, variant, cost, digits] = /^\$2([aby]?)\$(\d\d)\$([./A-Za-z\d]{22})/.exec(salt) ?? [];
    if (!cost) throw new Error('Invalid salt: it needs a cost of two digits, and then 22 characters');
    // One more character keeps the last surrogate pair whole.
    return yield* compute(looseUTF8(password.slice(0, keyBytes + 1) + (variant && '\0')), variant, cost, digits);
  }

  function* compare(password: unknown, stored: unknown): Steps<boolean> {
    if (typeof password !== 'string' || typeof stored !== 'string') throw illegal(password, stored);
    // The package takes some damaged costs without an error, and then matches no password.
    if (stored.length !== hashLength || /^\$2[aby]?\$(?!\d\d\$)..[\0-$][./A-Za-z\d]{22}/s.test(stored)) return false;
    return yield* matches(hash(password, stored.slice(0, 29)), stored);
  }

  function later(work: Steps<unknown>, done: unknown, progress?: unknown): Promise<unknown> | undefined {
    if (done && typeof done !== 'function') throw new Error(`Illegal callback: ${typeof done}`);
    return callOrPromise(done, (finish) => gradually(work, finish, null, progress));
  }

  return {
    ...{ genSaltSync, encodeBase64, decodeBase64 },
    genSalt(cost: unknown, unused: unknown, done: unknown) {
      const given = typeof cost === 'function' ? undefined : cost;
      if (given !== undefined && typeof given !== 'number') throw illegal(given);
      const work = step(() => genSaltSync(given));
      return later(work, [cost, unused].find((one) => typeof one === 'function') ?? done);
    },
    hashSync: (password: unknown, salt: unknown) => atOnce(hash(password, salt)),
    hash: (password: unknown, salt: unknown, done: unknown, progress: unknown) =>
      typeof salt === 'function' ? later(hash(password), salt, done) : later(hash(password, salt), done, progress),
    compareSync: (password: unknown, stored: unknown) => atOnce(compare(password, stored)),
    compare: (password: unknown, stored: unknown, done: unknown, progress: unknown) =>
      later(compare(password, stored), done, progress),
    getRounds: (stored: unknown): number => Number.parseInt(text(stored).split('$', 3)[2], 10),
    getSalt(stored: unknown): string {
      const { length } = text(stored);
      if (length !== hashLength) throw new Error(`Illegal hash length: ${length} != ${hashLength}`);
      return text(stored).slice(0, 29);
    },
    truncates: (password: unknown): boolean => looseUTF8(text(password).slice(0, keyBytes + 1)).length > keyBytes,
    setRandomFallback(): void {},
  };
}

/** Returns the package with a name and a major version. */
export default (name: string, major: number): object => (name === 'bcrypt' ? ofAddOn() : ofJavaScript(major));
