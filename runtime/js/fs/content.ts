// The synchronous calls for descriptors and contents. Each export is a function of node:fs.

import { Buffer } from '../node/buffer';
import { isEncoding } from '../node/encodings';
import { checkInteger, invalidType, invalidValue } from '../node/errors';
import process from '../node/process';
import type { Sink } from '../node/stream_base';
import { constants as c } from './constants';
import { atPaths, host, type Info, type Options, ofFile, optionsOf, type Path } from './host';
import { beforeChange, finishReadsOf } from './loading';
import { dataOf, type Position, partOf, secondsOf } from './parts';
import { type Stats, statsOf } from './stats';

function flagsOf(given: string | number): number {
  if (typeof given === 'number') return given | 0;
  if (!/^(r|rs|sr|w|wx|xw|a|ax|xa|as|sa)\+?$/.test(given)) throw invalidValue('flags', given);
  const letters: Record<string, number> = { w: c.O_CREAT | c.O_TRUNC, a: c.O_CREAT | c.O_APPEND, x: c.O_EXCL, s: c.O_SYNC };
  return [...given].reduce(
    (all, letter) => all | letters[letter],
    given.includes('+') ? c.O_RDWR : given.includes('r') ? 0 : c.O_WRONLY,
  );
}

export function open(path: Path, given?: string | number): number {
  const flags = flagsOf(given ?? 'r');
  return atPaths('open', [path], (at) => {
    if (flags & c.O_TRUNC) beforeChange(at);
    return host.fsOpen(at, flags);
  });
}

export function close(fd: number): void {
  if (fd === 0 || fd === 1 || fd === 2) return; // they stay open, but a stream closes its descriptor at its end
  finishReadsOf(fd, false);
  ofFile('close', fd, host.fsClose);
}

export const fsync = (fd: number): void => (fd === 1 || fd === 2 ? undefined : ofFile('fsync', fd, host.fsSync));

/** Standard input and output look like pipes. */
const ofPipe = (): Info => [3, 0, 0, 1, 0, 0, 0, 0];

export function fstat(fd: number, options?: Options): Stats {
  return statsOf(ofFile('fstat', fd, fd < 3 ? ofPipe : host.fsInfo), options?.bigint);
}

export const fchmod = (fd: number): void => void fstat(fd);
export { fchmod as fchown, fsync as fdatasync };

export function ftruncate(fd: number, size = 0): void {
  checkInteger('len', size, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  beforeChange(fd);
  ofFile('ftruncate', fd, () => host.fsResize(fd, Math.max(size, 0)));
}

export function futimes(fd: number, ...times: unknown[]): void {
  const [accessed, modified] = times.map((time) => Math.round(secondsOf(time) * 1e6));
  if (!Number.isSafeInteger(accessed + modified))
    throw invalidType('time', 'an instance of Date or an Time in seconds', times[0]);
  ofFile('futime', fd, () => host.fsTouch(fd, accessed, modified));
}

export function read(fd: number, buffer: unknown, ...range: unknown[]): number {
  const part = partOf(buffer, range);
  if (part[1] < 0) finishReadsOf(fd, true);
  return fd === 0 ? host.processRead(part[0]) : ofFile('read', fd, () => host.fsRead(fd, ...part));
}

export function write(fd: number, data: unknown, ...rest: unknown[]): number {
  const position = typeof rest[0] === 'number' ? rest[0] : null;
  const encoding = isEncoding(rest[1]) ? rest[1] : undefined;
  const part = typeof data === 'string' ? partOf(dataOf('data', data, encoding), [{ position }]) : partOf(data, rest);
  beforeChange(fd);
  if (fd !== 1 && fd !== 2) return ofFile('write', fd, () => host.fsWrite(fd, ...part));
  ((fd === 1 ? process.stdout : process.stderr) as Sink).write(part[0]);
  return part[0].length;
}

function vectored(call: typeof read): (fd: number, buffers: unknown[], at?: Position) => number {
  return (fd, buffers, at) => {
    if (!Array.isArray(buffers)) throw invalidType('buffers', 'an ArrayBufferView[]', buffers);
    return buffers.reduce<number>((sum, one) => sum + call(fd, one, { position: typeof at === 'number' ? at + sum : null }), 0);
  };
}

export const [readv, writev] = [vectored(read), vectored(write)];

/** Calls a function with a descriptor. The file is a path, a descriptor or a FileHandle. */
function using<T>(file: unknown, flags: string | number, use: (fd: number) => T): T {
  const given: unknown = Object(file).fd ?? file;
  if (typeof given === 'number') return use(given);
  const fd = open(file as Path, flags);
  try {
    return use(fd);
  } finally {
    close(fd);
  }
}

function restOfInput(): Uint8Array[] {
  for (const parts: Uint8Array[] = []; ; ) {
    const part = new Uint8Array(64 << 10);
    const size = read(0, part);
    if (size === 0) return parts;
    parts.push(part.subarray(0, size));
  }
}

export function readFile(file: unknown, options?: Options | string): Uint8Array | string {
  const { flag = 'r', encoding } = optionsOf(options);
  return using(file, flag, (fd) => {
    const buffer = Buffer.alloc(fd === 0 ? 0 : fstat(fd).size);
    const content = fd === 0 ? Buffer.concat(restOfInput()) : buffer.slice(0, read(fd, buffer));
    return encoding && encoding !== 'buffer' ? content.toString(encoding) : content;
  });
}

export function writeFile(file: unknown, data: unknown, options?: Options | string): void {
  const { flag, encoding, flush } = optionsOf(options);
  const bytes = dataOf('data', data, encoding);
  using(file, flag ?? 'w', (fd) => {
    write(fd, bytes);
    if (flush) fsync(fd);
  });
}

export function appendFile(file: unknown, data: unknown, given?: Options | string): void {
  const options = optionsOf(given);
  writeFile(file, data, { ...options, flag: options.flag ?? 'a' });
}

export function copyFile(from: Path, to: Path, mode = 0): void {
  using(from, 'r', (source) => {
    const buffer = new Uint8Array(Math.min(fstat(source).size, 1 << 20));
    let size = read(source, buffer); // fails for a directory, before the target changes
    using(to, c.O_WRONLY | c.O_CREAT | (mode & c.COPYFILE_EXCL ? c.O_EXCL : 0), (target) => {
      if (fstat(source).ino === fstat(target).ino) return;
      for (ftruncate(target); size > 0; size = read(source, buffer)) write(target, buffer, 0, size);
    });
  });
}

export const truncate = (path: Path, size?: number): void => using(path, 'r+', (fd) => ftruncate(fd, size));
export const utimes = (path: Path, ...times: unknown[]): void => using(path, 'r', (fd) => futimes(fd, ...times));
