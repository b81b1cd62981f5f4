// node:fs/promises.

import type { Callback } from '../core/context';
import { loadModule } from '../core/modules';
import { Buffer } from '../node/buffer';
import { EventEmitter } from '../node/events';
import { lacks } from '../node/lacking';
import { readableToWeb } from '../node/stream_web';
import { withPromise } from '../node/tasks';
import { constants } from './constants';
import * as content from './content';
import { abortably, failure, type Options, optionsOf, type Path } from './host';
import * as names from './names';
import { read, readFile, readv } from './reads';
import { createReadStream, createWriteStream, type Handle } from './streams';

/** Adds the buffer to the arguments of a read that leaves it out. */
export function withBuffer(args: unknown[]): [unknown, ...unknown[]] {
  const [first] = args;
  const isOptions = first === undefined || (typeof first === 'object' && !ArrayBuffer.isView(first));
  return isOptions ? [Object(first).buffer ?? Buffer.alloc(16 << 10), first] : (args as [unknown]);
}

/** The calls whose promises have a count and the buffer. */
export const transfers: Record<string, Callback> = {
  read: (fd, ...given) => read(fd, ...withBuffer(given)),
  write: (fd, buffer, ...rest) => ({ bytesWritten: content.write(fd, buffer, ...rest), buffer }),
  readv,
  writev: (fd, buffers, at) => ({ bytesWritten: content.writev(fd, buffers, at), buffers }),
};

/** Also takes streams and other iterables. */
async function writeFile(file: unknown, data: unknown, given?: Options | string): Promise<void> {
  const [options, write] = [optionsOf(given), withPromise(content.writeFile)];
  if (options.signal) await abortably(options, () => {});
  const iterates =
    typeof data === 'object' &&
    !ArrayBuffer.isView(data) &&
    (Object(data)[Symbol.asyncIterator] ?? Object(data)[Symbol.iterator]);
  if (!iterates) return void (await write(file, data, options));
  const own =
    typeof file === 'number' || file instanceof FileHandle ? undefined : content.open(file as Path, options.flag ?? 'w');
  try {
    for await (const chunk of data as AsyncIterable<unknown>) await write(own ?? file, chunk, options);
  } finally {
    if (own) content.close(own);
  }
}

async function appendFile(file: unknown, data: unknown, given?: Options | string): Promise<void> {
  await writeFile(file, data, { ...optionsOf(given), flag: optionsOf(given).flag ?? 'a' });
}

class FileHandle extends EventEmitter {
  declare read: Handle['read'];
  declare write: Handle['write'];
  declare sync: Handle['sync'];

  constructor(public fd: number) {
    super();
  }

  async close(): Promise<void> {
    if (this.fd < 0) return;
    content.close(this.fd);
    this.fd = -1;
    this.emit('close');
  }

  [Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose')](): Promise<void> {
    return this.close();
  }

  createReadStream(options?: object): object {
    return createReadStream('', { ...options, fd: this });
  }

  createWriteStream(options?: object): object {
    return createWriteStream('', { ...options, fd: this });
  }

  readLines(options?: object): object {
    const readline = loadModule('node:readline') as { createInterface(options: object): object };
    return readline.createInterface({ input: this.createReadStream(options), crlfDelay: Infinity });
  }

  readableWebStream(): object {
    return readableToWeb(createReadStream('', { fd: this, autoClose: false }));
  }
}

const { fstat: stat, fsync: sync, ftruncate: truncate, futimes: utimes, fchmod: chmod } = content;
const methods = {
  ...transfers,
  stat,
  sync,
  datasync: sync,
  truncate,
  utimes,
  chmod,
  chown: chmod,
  readFile,
  writeFile,
  appendFile,
};

for (const [name, method] of Object.entries<Callback>(methods)) {
  const call = method === writeFile || method === appendFile ? method : withPromise(method);
  Reflect.set(FileHandle.prototype, name, async function (this: FileHandle, ...args: unknown[]): Promise<unknown> {
    if (this.fd < 0) throw failure({ code: 'EBADF', message: 'file closed' }, name);
    return await call(this.fd, ...args);
  });
}

const open: Callback = (path, flags) => new FileHandle(content.open(path, flags));
const ofPaths = { ...names, open, readFile, copyFile: content.copyFile, truncate: content.truncate, utimes: content.utimes };

export const promises = {
  ...Object.fromEntries(Object.entries<Callback>(ofPaths).map(([name, f]) => [name, withPromise(f)])),
  ...lacks('fs', 'glob lutimes watch'),
  ...{ writeFile, appendFile, constants },
};
