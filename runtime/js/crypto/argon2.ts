// What the bundler puts in place of the packages argon2 and @node-rs/argon2.

import { host } from '../core/host';
import { bytesOf } from '../core/idl';
import { utf8Decode, utf8Encode } from '../encoding';
import { wrap } from '../node/buffer';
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
  version: number;
  memoryCost: number;
  timeCost: number;
  parallelism: number;
  hashLength: number;
  salt: Bytes;
  secret?: Bytes;
  associatedData?: Bytes;
}

const types = ['argon2d', 'argon2i', 'argon2id'];
const bytes = (given: Bytes = ''): Uint8Array => (typeof given === 'string' ? utf8Encode(given) : bytesOf('Argon2', given));
const base64 = (given?: Bytes): string => bytes(given).toBase64({ omitPadding: true });

function begin(password: Bytes, s: Settings): number {
  const texts = [password ?? null, s.salt, s.secret ?? '', s.associatedData ?? ''].map((given) => bytes(given));
  return host.cryptoArgon2(...texts, s.type, s.version, s.memoryCost, s.timeCost, s.parallelism, s.hashLength);
}

function deriveAtOnce(password: Bytes, s: Settings): Uint8Array {
  for (const handle = begin(password, s); ; ) {
    const hash = host.cryptoArgon2Step(handle);
    if (hash) return hash;
  }
}

/** Hashes wait for each other, because each usually needs 64 MiB. */
let last: Promise<unknown> = Promise.resolve();

/** Lets other requests go on between the steps. */
function derive(password: Bytes, s: Settings): Promise<Uint8Array> {
  const result = last.then(async () => {
    for (const handle = begin(password, s); ; await new Promise<void>(soon)) {
      const hash = host.cryptoArgon2Step(handle);
      if (hash) return hash;
    }
  });
  last = result.catch(() => {}); // the caller gets the error
  finishInRun(last);
  return result;
}

function newSalt(length = 16): Uint8Array {
  const salt = new Uint8Array(length);
  host.cryptoRandom(salt);
  return salt;
}

function format(s: Settings, hash: Uint8Array): string {
  const data = s.associatedData?.length ? `,data=${base64(s.associatedData)}` : '';
  return `$${types[s.type]}$v=${s.version}$m=${s.memoryCost},t=${s.timeCost},p=${s.parallelism}${data}$${base64(s.salt)}$${base64(hash)}`;
}

/** Reads a stored hash. It returns nothing for that of another algorithm. */
function parse(stored: unknown): (Settings & { hash: Uint8Array }) | undefined {
  const [, name, rest] = /^\$([^$]+)(.*)$/.exec(typeof stored === 'string' ? stored : '') ?? [];
  if (!name) throw new TypeError('a stored hash must be a string that begins with $');
  if (!types.includes(name)) return undefined;
  const [, version = '16', costs, salt, sum] = /^(?:\$v=(\d+))?\$([^$]+)\$([^$]+)\$([^$]+)$/.exec(rest) ?? [];
  if (!costs) throw new TypeError('the stored hash of Argon2 is damaged');
  const { m, t, p, data = '' } = Object.fromEntries(costs.split(',').map((pair) => pair.split('=')));
  const [hash, type] = [Uint8Array.fromBase64(sum), types.indexOf(name)];
  return {
    ...{ type, version: +version, memoryCost: +m, timeCost: +t, parallelism: +p, hashLength: hash.length, hash },
    ...{ salt: Uint8Array.fromBase64(salt), associatedData: Uint8Array.fromBase64(data) },
  };
}

function ofNodeGyp(): object {
  const defaults = { hashLength: 32, timeCost: 3, memoryCost: 1 << 16, parallelism: 4, type: 2, version: 0x13 };
  type Options = Partial<Settings> & { raw?: boolean; saltLength?: number };
  return {
    ...{ argon2d: 0, argon2i: 1, argon2id: 2, defaults },
    async hash(password: Bytes, options?: Options): Promise<Bytes> {
      const settings = { ...defaults, ...options, salt: options?.salt ?? newSalt(options?.saltLength) };
      const hash = await derive(password, settings);
      return options?.raw ? wrap(hash) : format(settings, hash);
    },
    async verify(stored: string, password: Bytes, options?: Options): Promise<boolean> {
      const known = parse(stored);
      return known !== undefined && host.cryptoEqual(await derive(password, { ...known, secret: options?.secret }), known.hash);
    },
    needsRehash(stored: string, options?: Options): boolean {
      const [known, wanted] = [parse(stored), { ...defaults, ...options }];
      return (['version', 'memoryCost', 'timeCost', 'parallelism'] as const).some((name) => known?.[name] !== +wanted[name]);
    },
  };
}

function ofRust(major: number): object {
  type Options = (Partial<Settings> & { algorithm?: number; outputLen?: number }) | null | undefined;
  const settingsOf = (o: Options): Settings => ({
    ...{ type: o?.algorithm ?? 2, version: o?.version === 0 ? 0x10 : 0x13, hashLength: o?.outputLen ?? 32 },
    ...{ memoryCost: o?.memoryCost ?? (major < 2 ? 4096 : 19456), timeCost: o?.timeCost ?? (major < 2 ? 3 : 2) },
    ...{ parallelism: o?.parallelism ?? 1, salt: o?.salt ?? newSalt(), secret: o?.secret },
  });
  const read = (stored: Bytes, o?: Options): Settings & { hash: Uint8Array } => {
    const known = parse(typeof stored === 'string' ? stored : utf8Decode(stored));
    if (!known) throw new Error('the stored hash is not one of Argon2');
    return { ...known, secret: o?.secret };
  };
  return {
    Algorithm: { Argon2d: 0, Argon2i: 1, Argon2id: 2 },
    Version: { V0x10: 0, V0x13: 1 },
    hashRaw: async (password: Bytes, o: Options) => wrap(await derive(password, settingsOf(o))),
    hashRawSync: (password: Bytes, o: Options) => wrap(deriveAtOnce(password, settingsOf(o))),
    async hash(password: Bytes, o: Options): Promise<string> {
      const settings = settingsOf(o);
      return format(settings, await derive(password, settings));
    },
    hashSync(password: Bytes, o: Options): string {
      const settings = settingsOf(o);
      return format(settings, deriveAtOnce(password, settings));
    },
    async verify(stored: Bytes, password: Bytes, o: Options): Promise<boolean> {
      const known = read(stored, o);
      return host.cryptoEqual(await derive(password, known), known.hash);
    },
    verifySync(stored: Bytes, password: Bytes, o: Options): boolean {
      const known = read(stored, o);
      return host.cryptoEqual(deriveAtOnce(password, known), known.hash);
    },
    parseOptions(stored: Bytes): object {
      const { type, version, memoryCost, timeCost, parallelism, hashLength, salt } = read(stored);
      const lengths = { outputLen: hashLength, saltLen: salt.length };
      return { algorithm: type, version: +(version === 0x13), memoryCost, timeCost, parallelism, ...lengths };
    },
  };
}

/** Returns the package with a name and a major version. */
export default (name: string, major: number): object => (name === 'argon2' ? ofNodeGyp() : ofRust(major));
