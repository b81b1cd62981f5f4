import type { Info } from './host';

class Kind {
  readonly #kind: number;

  constructor(kind: number) {
    this.#kind = kind;
  }

  isFile(): boolean {
    return this.#kind === 0;
  }

  isDirectory(): boolean {
    return this.#kind === 1;
  }

  isSymbolicLink(): boolean {
    return this.#kind === 2;
  }
}

for (const name of ['isBlockDevice', 'isCharacterDevice', 'isFIFO', 'isSocket']) Reflect.set(Kind.prototype, name, () => false);

const modes = [0o100644, 0o40755, 0o120777];

export class Stats extends Kind {
  declare size: number;
  declare ino: number;

  constructor([kind, size, ino, nlink, atime, mtime, ctime, birthtime]: Info, bigint = false) {
    super(kind);
    const numbers = {
      dev: 1,
      mode: modes[kind],
      nlink,
      uid: 0,
      gid: 0,
      rdev: 0,
      blksize: 4096,
      ino,
      size,
      blocks: Math.ceil(size / 512),
    };
    for (const [name, value] of Object.entries(numbers)) Reflect.set(this, name, bigint ? BigInt(value) : value);
    for (const [name, micros] of Object.entries({ atime, mtime, ctime, birthtime })) {
      Object.assign(this, { [name]: new Date(Math.round(micros / 1000)), [`${name}Ms`]: micros / 1000 });
      if (bigint) Object.assign(this, { [`${name}Ms`]: BigInt(micros) / 1000n, [`${name}Ns`]: BigInt(micros) * 1000n });
    }
  }
}

export class Dirent extends Kind {
  constructor(
    readonly name: string,
    kind: number,
    readonly parentPath: string,
  ) {
    super(kind);
  }

  get path(): string {
    return this.parentPath;
  }
}
