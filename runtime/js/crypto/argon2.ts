// What the bundler puts in place of the packages argon2 and @node-rs/argon2.

import { host } from '../core/host';
import { bytesOf } from '../core/idl';
import { utf8Decode, utf8Encode } from '../encoding';
import { Buffer, wrap } from '../node/buffer';
import { finishInRun, soon } from '../node/tasks';

declare module '../core/host' {
  interface Host {
    cryptoArgon2(...settings: (Uint8Array | number)[]): number;
    cryptoArgon2Step(handle: number): Uint8Array | undefined;
  }
}

type Bytes = string | Uint8Array;

/** The options of the package argon2. */
interface Settings {
  type: number;
  version?: number;
  memoryCost: number;
  timeCost: number;
  parallelism: number;
  hashLength: number;
  salt: Bytes;
  secret?: Bytes;
  associatedData?: Bytes;
}

/** A hash in the PHC string format, with its parts as they are written. */
interface Stored {
  name: string;
  version?: string;
  parameters?: Record<string, string | undefined>;
  salt?: string;
  hash?: string;
}

const types = ['argon2d', 'argon2i', 'argon2id'];
const bytes = (given: Bytes = ''): Uint8Array => (typeof given === 'string' ? utf8Encode(given) : bytesOf('Argon2', given));
const base64 = (given?: Bytes): string => bytes(given).toBase64({ omitPadding: true });
const damaged = (): Error =>
  new TypeError('the stored hash is damaged, or not in the format $argon2id$v=19$m=…,t=…,p=…$SALT$HASH');

/** Returns the arguments for the host. Both packages cut numbers to 32 bits. */
function argumentsOf(password: Uint8Array, s: Settings): (Uint8Array | number)[] {
  const numbers = [s.type, s.version, s.memoryCost, s.timeCost, s.parallelism, s.hashLength];
  return [password, ...[s.salt, s.secret, s.associatedData].map((given) => bytes(given)), ...numbers.map((n) => Number(n) >>> 0)];
}

function deriveAtOnce(password: Uint8Array, s: Settings): Uint8Array {
  for (const handle = host.cryptoArgon2(...argumentsOf(password, s)); ; ) {
    const hash = host.cryptoArgon2Step(handle);
    if (hash) return hash;
  }
}

/**
 * Hashes wait for each other, because each usually needs 64 MiB. Those that take many seconds have
 * their own queue, so that one stored hash with an absurd cost doesn't block all logins.
 */
const queues: Record<'usual' | 'costly', Promise<unknown>> = { usual: Promise.resolve(), costly: Promise.resolve() };

/** The product of memory cost and time cost above which a hash is costly. */
const usualBlocks = 2 ** 22;

/** Lets other requests go on between the steps. */
function derive(password: Uint8Array, s: Settings): Promise<Uint8Array> {
  // The caller may wipe its buffers while the hash waits.
  const given = argumentsOf(password, s).map((one) => (typeof one === 'number' ? one : new Uint8Array(one)));
  const queue = (s.memoryCost >>> 0) * (s.timeCost >>> 0) > usualBlocks ? 'costly' : 'usual';
  const result = queues[queue].then(async () => {
    for (const handle = host.cryptoArgon2(...given); ; ) {
      await new Promise<void>(soon);
      const hash = host.cryptoArgon2Step(handle);
      if (hash) return hash;
    }
  });
  queues[queue] = result.catch(() => {}); // the caller gets the error
  finishInRun(queues[queue]);
  return result;
}

function newSalt(length = 16): Uint8Array {
  const salt = new Uint8Array(length);
  host.cryptoRandom(salt);
  return salt;
}

function format(s: Settings, hash: Uint8Array): string {
  const version = s.version === undefined ? '' : `$v=${s.version}`;
  const data = s.associatedData?.length ? `,data=${base64(s.associatedData)}` : '';
  return `$${types[s.type]}${version}$m=${s.memoryCost},t=${s.timeCost},p=${s.parallelism}${data}$${base64(s.salt)}$${base64(hash)}`;
}

/** The longest stored hash, and the longest password that is an object with a length. Visitors may choose both. */
const longest = 1 << 16;

function parse(stored: unknown): Stored {
  if (typeof stored !== 'string' || stored[0] !== '$') throw new TypeError('a stored hash must be a string that begins with $');
  if (stored.length > longest) throw new RangeError(`a stored hash may have at most ${longest} characters`);
  const form = /^\$([a-z\d-]{1,32})(?=\$)(?:\$v=(\d+))?(?:\$([^$=]*=[^$]*))?(?:\$([A-Za-z\d/+.-]*))?(?:\$([A-Za-z\d/+.-]*))?$/;
  const [, name, version, list, salt, hash] = form.exec(stored) ?? [];
  if (!name) throw damaged();
  const pairs = list?.split(',').map((pair) => [pair.split('=', 1)[0], /=(.*)/s.exec(pair)?.[1]]);
  return { name, version, parameters: pairs && Object.fromEntries(pairs), salt, hash };
}

/** Returns the package argon2, whose versions are all 0.x. */
function ofNodeGyp(minor: number): object {
  const costs = minor < 30 ? { memoryCost: 1 << 12, parallelism: 1 } : { memoryCost: 1 << 16, parallelism: 4 };
  const defaults = { hashLength: 32, timeCost: 3, ...costs, type: 2, version: 0x13 };
  const largest = { hashLength: 2 ** 32 - 1, memoryCost: 2 ** 32 - 1, timeCost: 2 ** 32 - 1, parallelism: 2 ** 24 - 1 };
  type Options = Partial<Settings> & { raw?: boolean; saltLength?: number };

  /** Like Buffer.from, the package also takes arrays, and objects with a length. */
  function passwordOf(given: unknown): Uint8Array {
    const isSparse = typeof given === 'object' && !Array.isArray(given) && !ArrayBuffer.isView(given);
    if (isSparse && Object(given).length > longest) {
      throw new RangeError(`a password that is an object may have a length of at most ${longest}: pass a string or a Buffer`);
    }
    return Buffer.from(given);
  }

  function read(stored: unknown): Stored {
    const known = parse(stored);
    for (const [name, value = ''] of Object.entries(known.parameters ?? {})) {
      if (!/^[a-z\d-]{1,32}$/.test(name) || !/^[A-Za-z\d/+.-]+$/.test(value)) throw damaged();
    }
    return known;
  }

  function checkFormat(s: Settings): void {
    const isCost = (n: unknown): boolean => typeof n === 'number' || typeof n === 'string';
    const isVersion = s.version === undefined || (Number.isInteger(s.version) && s.version >= 0);
    if (!Object.hasOwn(types, s.type) || !isVersion || ![s.memoryCost, s.timeCost, s.parallelism].every(isCost)) {
      throw new TypeError('the type, the version and the costs of Argon2 must be numbers');
    }
  }

  return {
    ...{ argon2d: 0, argon2i: 1, argon2id: 2, defaults },
    async hash(password: unknown, options?: Options): Promise<Bytes> {
      const settings = { ...defaults, ...options, salt: options?.salt ?? newSalt(options?.saltLength) };
      for (const [name, most] of Object.entries(largest)) {
        if (settings[name as keyof typeof largest] > most) throw new RangeError(`${name} is too large: the limit is ${most}`);
      }
      if (!options?.raw) checkFormat(settings);
      const hash = await derive(passwordOf(password), settings);
      return options?.raw ? wrap(hash) : format(settings, hash);
    },
    async verify(stored: unknown, password: unknown, options?: Options): Promise<boolean> {
      const { name, version, parameters, salt, hash } = read(stored);
      if (!types.includes(name)) return false;
      if (!parameters || hash === undefined) throw damaged();
      const [want, associatedData, saltBytes] = [hash, parameters.data ?? '', salt].map((text) => Buffer.from(text, 'base64'));
      const got = await derive(passwordOf(password), {
        ...{ type: types.indexOf(name), version: Number(version) || 0x10, hashLength: want.length },
        ...{ memoryCost: Number(parameters.m), timeCost: Number(parameters.t), parallelism: Number(parameters.p) },
        ...{ salt: saltBytes, associatedData, secret: options?.secret },
      });
      return host.cryptoEqual(got, want);
    },
    needsRehash(stored: unknown, options?: Options): boolean {
      const [{ version, parameters }, wanted] = [read(stored), { ...defaults, ...options }];
      if (!parameters) throw damaged();
      const pairs = [
        [version, wanted.version],
        [parameters.m, wanted.memoryCost],
        [parameters.t, wanted.timeCost],
      ];
      if (minor >= 43) pairs.push([parameters.p, wanted.parallelism]);
      return pairs.some(([has, want]) => Number(has) !== Number(want));
    },
  };
}

/** Returns the package @node-rs/argon2. Arguments of the wrong type throw, also where a promise is the result. */
function ofRust(major: number): object {
  type Options = (Partial<Settings> & { algorithm?: number; outputLen?: number }) | null | undefined;

  function bytesOfArgument(name: string, given: unknown): Uint8Array {
    if (typeof given !== 'string' && !(given instanceof Uint8Array))
      throw new TypeError(`${name} must be a string or a Uint8Array`);
    return bytes(given);
  }

  function numberOf(o: Options, name: keyof NonNullable<Options>, usual: number, most = 2 ** 32): number {
    const given = o?.[name] ?? usual;
    if (typeof given !== 'number') throw new TypeError(`${name} must be a number`);
    if (given >>> 0 > most) throw new RangeError(`${name} must be at most ${most}`);
    return given >>> 0;
  }

  const secretOf = (o: Options): Uint8Array => bytesOfArgument('secret', o?.secret ?? '');

  const settingsOf = (o: Options): Settings => ({
    type: numberOf(o, 'algorithm', 2, 2),
    version: numberOf(o, 'version', 1, 1) === 0 ? 0x10 : 0x13,
    hashLength: numberOf(o, 'outputLen', 32),
    memoryCost: numberOf(o, 'memoryCost', major < 2 ? 4096 : 19456),
    timeCost: numberOf(o, 'timeCost', major < 2 ? 3 : 2),
    parallelism: numberOf(o, 'parallelism', 1),
    salt: bytesOfArgument('salt', o?.salt ?? newSalt()),
    secret: secretOf(o),
  });

  /** Unlike the package argon2, this one takes only one spelling of each number and each text. */
  function read(stored: Uint8Array): Settings & { hash: Uint8Array } {
    const { name, version = '16', parameters: { m, t, p, data = '' } = {}, salt, hash } = parse(utf8Decode(stored));
    const [memoryCost, timeCost, parallelism] = [m, t, p].map((text) => (`${Number(text) >>> 0}` === text ? Number(text) : 0));
    const [saltBytes, sum, associatedData] = [salt, hash, data].map((text) => {
      const decoded = Buffer.from(text ?? '', 'base64');
      if (base64(decoded) !== text) throw damaged();
      return decoded;
    });
    const hasCosts = timeCost > 0 && parallelism > 0 && memoryCost >= 8 * parallelism;
    if (!types.includes(name) || !['16', '19'].includes(version) || !hasCosts || saltBytes.length < 8 || sum.length < 4)
      throw damaged();
    return {
      ...{ type: types.indexOf(name), version: Number(version), memoryCost, timeCost, parallelism },
      ...{ hashLength: sum.length, hash: sum, salt: saltBytes, associatedData },
    };
  }

  const passwordOf = (given: unknown): Uint8Array => bytesOfArgument('the password', given);
  const storedOf = (given: unknown): Uint8Array => bytesOfArgument('the stored hash', given);

  async function verify(stored: Uint8Array, password: Uint8Array, secret: Uint8Array): Promise<boolean> {
    const known = read(stored);
    return host.cryptoEqual(await derive(password, { ...known, secret }), known.hash);
  }

  return {
    Algorithm: { Argon2d: 0, Argon2i: 1, Argon2id: 2 },
    Version: { V0x10: 0, V0x13: 1 },
    hashRaw: (password: unknown, o: Options) => derive(passwordOf(password), settingsOf(o)).then((hash) => wrap(hash)),
    hashRawSync: (password: unknown, o: Options) => wrap(deriveAtOnce(passwordOf(password), settingsOf(o))),
    hash(password: unknown, o: Options): Promise<string> {
      const settings = settingsOf(o);
      return derive(passwordOf(password), settings).then((hash) => format(settings, hash));
    },
    hashSync(password: unknown, o: Options): string {
      const settings = settingsOf(o);
      return format(settings, deriveAtOnce(passwordOf(password), settings));
    },
    verify: (stored: unknown, password: unknown, o: Options) => verify(storedOf(stored), passwordOf(password), secretOf(o)),
    verifySync(stored: unknown, password: unknown, o: Options): boolean {
      const known = read(storedOf(stored));
      return host.cryptoEqual(deriveAtOnce(passwordOf(password), { ...known, secret: secretOf(o) }), known.hash);
    },
    parseOptions(stored: unknown): object {
      const { type, version, memoryCost, timeCost, parallelism, hashLength, salt } = read(storedOf(stored));
      const lengths = { outputLen: hashLength, saltLen: salt.length };
      return { algorithm: type, version: +(version === 0x13), memoryCost, timeCost, parallelism, ...lengths };
    },
  };
}

/** Returns the package with a name and a version. Bundles of version 0.6 give no minor version. */
export default (name: string, major: number, minor = 0): object =>
  name === 'argon2' ? ofNodeGyp(major === 0 && minor > 0 ? minor : Number.POSITIVE_INFINITY) : ofRust(major);
