// The reads behind callbacks, promises and streams. They return a promise only if they must wait.

import * as content from './content';
import { abortably, type Options, optionsOf, type Path } from './host';
import { afterLoading } from './loading';
import { type Position, partOf } from './parts';

type Soon<T> = T | Promise<T>;

export function read(fd: number, buffer: unknown, ...range: unknown[]): Soon<{ bytesRead: number; buffer: unknown }> {
  const [part, position] = partOf(buffer, range);
  return afterLoading(fd, position, part.length, () => ({ bytesRead: content.read(fd, part, { position }), buffer }));
}

export function readv(fd: number, buffers: unknown[], at?: Position): Soon<object> {
  const readAll = (): object => ({ bytesRead: content.readv(fd, buffers, at), buffers });
  if (!Array.isArray(buffers) || buffers.length === 0) return readAll();
  const parts = buffers.map((one) => partOf(one, [{ position: typeof at === 'number' ? at : null }]));
  const size = parts.reduce((sum, [part]) => sum + part.length, 0);
  return afterLoading(fd, parts[0][1], size, readAll);
}

export function readFile(file: unknown, options?: Options | string): Soon<Uint8Array | string> {
  return abortably(options, () => readWhole(file, options));
}

function readWhole(file: unknown, options?: Options | string): Soon<Uint8Array | string> {
  const { flag = 'r' } = optionsOf(options);
  const given: unknown = Object(file).fd ?? file;
  const fd = typeof given === 'number' ? given : content.open(file as Path, flag);
  const close = (): void => void (fd === given || content.close(fd));
  let result: Soon<Uint8Array | string> | undefined;
  try {
    result = afterLoading(fd, -1, Number.MAX_SAFE_INTEGER, () => content.readFile(fd, options));
    return result instanceof Promise ? result.finally(close) : result;
  } finally {
    if (!(result instanceof Promise)) close();
  }
}
