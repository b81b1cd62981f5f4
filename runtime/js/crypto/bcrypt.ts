// What the bundler puts in place of the packages bcryptjs and bcrypt.

import type { Callback } from '../core/context';
import { host } from '../core/host';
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

/** bcryptjs encodes half a surrogate pair like any other character. */
function looseUTF8(text: string): Uint8Array {
  if (text.isWellFormed()) return utf8Encode(text);
  const half = (unit: number): Uint8Array => Uint8Array.of(0xed, 0x80 | ((unit >> 6) & 63), 0x80 | (unit & 63));
  return concat(Array.from(text, (one) => (one.isWellFormed() ? utf8Encode(one) : half(one.charCodeAt(0)))));
}

function atOnce<T>(steps: Steps<T>): T {
  for (;;) {
    const next = steps.next();
    if (next.done) return next.value;
  }
}

/** Returns a function that lets other requests go on between the steps. It takes a callback, or returns a promise. */
function gradual(work: Callback): Callback {
  return (...args) => {
    const [done, progress] = args.filter((one) => typeof one === 'function') as (Callback | undefined)[];
    const result = (async () => {
      for (const steps = work(...args.filter((one) => typeof one !== 'function')) as Steps<unknown>; ; ) {
        await new Promise<void>(soon);
        const next = steps.next();
        progress?.(next.done ? 1 : next.value);
        if (next.done) return next.value;
      }
    })();
    return done
      ? void result.then(
          (value) => soon(() => done(null, value)),
          (error) => soon(() => done(error)),
        )
      : result;
  };
}

/** Returns the package with a name and a major version. */
export default function packageOf(name: string, major: number): object {
  const isAddOn = name === 'bcrypt';

  function genSaltSync(given?: number, variant?: string): string {
    const cost = given || 10;
    if (typeof cost !== 'number')
      throw new Error(isAddOn ? 'rounds must be a number' : `Illegal arguments: ${typeof cost}, ${typeof variant}`);
    const salt = new Uint8Array(16);
    host.cryptoRandom(salt);
    const minor = (isAddOn ? variant === 'a' : major < 3) ? 'a' : 'b';
    return `$2${minor}$${`${Math.min(Math.max(Math.trunc(cost), 4), 31)}`.padStart(2, '0')}$${encodeBase64(salt)}`;
  }

  function check(password: unknown, other: unknown, what: string): asserts other is string {
    if (typeof other === 'string' && (typeof password === 'string' || (isAddOn && password instanceof Uint8Array))) return;
    throw new Error(isAddOn ? `data and ${what} arguments required` : `Illegal arguments: ${typeof password}, ${typeof other}`);
  }

  const saltForm = isAddOn
    ? /^(\$2([ab]?)\$(0[4-9]|[12]\d|3[01])\$)([./A-Za-z\d]{22})/
    : /^(\$2([aby]?)\$(\d\d)\$)([./A-Za-z\d]{22})/;

  function* hash(password: string | Uint8Array, given: unknown = isAddOn ? undefined : 10): Steps<string> {
    const setting = typeof given === 'number' ? genSaltSync(given) : given;
    check(password, setting, 'salt');
    const [, prefix, minor, cost, digits] = saltForm.exec(setting) ?? [];
    if (!prefix) throw new Error(`Invalid salt version: ${setting.slice(0, 2)}`);
    const bytes = typeof password !== 'string' ? password : isAddOn ? utf8Encode(password) : looseUTF8(password);
    const key = concat([bytes, new Uint8Array(minor ? 1 : 0)]);
    const length = isAddOn && minor !== 'b' ? key.length % 256 || 1 : key.length; // a mistake that stored hashes rely on
    const salt = Uint8Array.from(decodeBase64(digits, 16));
    for (const handle = host.cryptoBcrypt(key.subarray(0, length), salt, +cost); ; ) {
      const result = host.cryptoBcryptStep(handle);
      if (typeof result !== 'number') return prefix + encodeBase64(salt) + encodeBase64(result);
      yield 1 - result / 2 ** +cost;
    }
  }

  function* compare(password: string, stored: unknown): Steps<boolean> {
    check(password, stored, 'hash');
    if (isAddOn ? !saltForm.test(stored) : stored.length !== 60) return false;
    const [got, want] = [yield* hash(password, stored), stored].map(utf8Encode);
    return got.length === want.length && host.cryptoEqual(got, want);
  }

  return {
    ...{ genSaltSync, encodeBase64, decodeBase64, hash: gradual(hash), compare: gradual(compare) },
    genSalt: gradual(function* (cost, variant): Steps<string> {
      yield 0;
      return genSaltSync(cost, variant);
    }),
    hashSync: (password: string, salt: unknown): string => atOnce(hash(password, salt)),
    compareSync: (password: string, stored: unknown): boolean => atOnce(compare(password, stored)),
    getRounds: (stored: string): number => Number.parseInt(stored.split('$')[2], 10),
    getSalt: (stored: string): string => stored.slice(0, 29),
    truncates: (password: string): boolean => utf8Encode(password).length > 72,
    setRandomFallback(): void {},
  };
}
