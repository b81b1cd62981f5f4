import type { Info } from './host';

/** The modes of a file, a directory and a link, by the kinds of package files, and that of standard input and output. */
const modes = [0o100644, 0o40755, 0o120777, 0o10600];
const formats = {
  File: 0o10,
  Directory: 0o4,
  SymbolicLink: 0o12,
  BlockDevice: 0o6,
  CharacterDevice: 0o2,
  FIFO: 0o1,
  Socket: 0o14,
};
const mode = Symbol('mode');

abstract class Kind {
  declare isFile: () => boolean;
  declare isDirectory: () => boolean;
  declare isSymbolicLink: () => boolean;
  abstract get [mode](): number;
}

for (const [name, format] of Object.entries(formats)) {
  Reflect.set(Kind.prototype, `is${name}`, function (this: Kind): boolean {
    return this[mode] >> 12 === format;
  });
}

const numbers = ['dev', 'mode', 'nlink', 'uid', 'gid', 'rdev', 'blksize', 'ino', 'size', 'blocks'];
const times = ['atime', 'mtime', 'ctime', 'birthtime'];
type Value = number | bigint | undefined;

/** Packages create empty ones, and copy the fields of others into them. */
export class Stats extends Kind {
  declare mode: number;
  declare size: number;
  declare ino: number;
  declare atime: Date;
  declare mtime: Date;

  constructor(...values: Value[]) {
    super();
    initStats(this, ...values);
  }

  get [mode](): number {
    return Number(this.mode);
  }
}

/** Takes the numbers, and then the times in milliseconds. */
export function initStats(stats: Stats, ...values: Value[]): void {
  for (const [n, name] of numbers.entries()) Reflect.set(stats, name, values[n]);
  for (const [n, name] of times.entries()) {
    const time = values[numbers.length + n];
    Object.assign(stats, { [name]: new Date(Math.round(Number(time))), [`${name}Ms`]: time });
  }
}

export function statsOf([kind, size, ino, nlink, ...micros]: Info, bigint = false): Stats {
  const values = [1, modes[kind], nlink, 0, 0, 0, 4096, ino, size, Math.ceil(size / 512)];
  if (!bigint) return new Stats(...values, ...micros.map((time) => time / 1000));
  const stats = new Stats(...values.map(BigInt), ...micros.map((time) => BigInt(time) / 1000n));
  for (const [n, name] of times.entries()) Reflect.set(stats, `${name}Ns`, BigInt(micros[n]) * 1000n);
  return stats;
}

export class Dirent extends Kind {
  readonly #kind: number;

  constructor(
    readonly name: string,
    kind: number,
    readonly parentPath: string,
  ) {
    super();
    this.#kind = kind;
  }

  get [mode](): number {
    return modes[this.#kind];
  }

  get path(): string {
    return this.parentPath;
  }
}
