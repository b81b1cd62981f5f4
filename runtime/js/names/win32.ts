// Paths as on Windows. Servers for files use them on all platforms, to refuse paths such as C:\.

import { checkString } from '../node/errors';
import posix, { workingDirectory } from '../node/path';

const forward = (path: string): string => path.replaceAll('\\', '/');
const backward = (path: string): string => path.replaceAll('/', '\\');

/** Splits a path into its drive or share, and a path as on Linux. The root is as it was written. */
function split(path: string): { root: string; device: string; rest: string } {
  checkString('path', path);
  const [{ length }, drive = '', server, share, slash] = /^(?:([a-z]:)|\/\/([^/]+)\/+([^/]+))?(\/?)/i.exec(forward(path))!;
  const rest = (server ? '/' : slash) + forward(path.slice(length));
  return { root: path.slice(0, length), device: server ? `\\\\${server}\\${share}` : drive, rest };
}

function normalize(path: string): string {
  const { device, rest } = split(path);
  const tail = backward(posix.normalize(rest));
  // A relative path must not turn into one with a drive.
  const seemsDrive = !device && rest[0] !== '/' && (/^[a-z]:/i.test(tail) || /:(\/|$)/.test(rest));
  return (seemsDrive ? '.\\' : device) + tail;
}

function join(...paths: string[]): string {
  for (const path of paths) checkString('path', path);
  const parts = paths.filter(Boolean).map(forward);
  const isShare = /^\/\/[^/]/.test(parts[0] ?? '');
  return normalize(isShare ? parts.join('/') : parts.join('/').replace(/^\/+/, '/'));
}

const same = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

function resolve(...paths: string[]): string {
  const parts = [workingDirectory.path, ...paths].map(split);
  const device = parts.findLast((part) => part.device)?.device ?? '';
  const onDevice = parts.filter((part) => !part.device || same(part.device, device));
  return device + backward(posix.resolve(...onDevice.map((part) => part.rest)));
}

function relative(from: string, to: string): string {
  const [here, there] = [from, to].map((path) => resolve(path).split('\\').filter(Boolean));
  let shared = 0;
  while (shared < here.length && same(here[shared], there[shared] ?? '')) shared++;
  if (shared === 0 && (split(from).device || split(to).device)) return resolve(to);
  return [...here.slice(shared).fill('..'), ...there.slice(shared)].join('\\');
}

function parse(path: string): ReturnType<typeof posix.parse> {
  const { root, rest } = split(path);
  const parts = posix.parse(rest);
  const start = parts.base ? path.lastIndexOf(parts.base) : 0;
  return { ...parts, root, dir: start > root.length ? path.slice(0, start - 1) : root };
}

function format(parts: Parameters<typeof posix.format>[0]): string {
  const path = posix.format(parts);
  return parts.dir && parts.dir !== parts.root ? `${parts.dir}\\${path.slice(parts.dir.length + 1)}` : path;
}

function toNamespacedPath(path: string): string {
  if (typeof path !== 'string' || path === '') return path;
  return resolve(path)
    .replace(/^\\\\(?![?.])/, '\\\\?\\UNC\\')
    .replace(/^(?=[a-z]:\\)/i, '\\\\?\\');
}

/** For a name, a share is a directory like any other. */
function withoutDrive(path: string): string {
  checkString('path', path);
  return forward(path).replace(/^[a-z]:/i, '');
}

const win32 = {
  sep: '\\',
  delimiter: ';',
  basename: (path: string, suffix?: string): string => posix.basename(withoutDrive(path), suffix),
  dirname: (path: string): string => parse(path).dir || '.',
  extname: (path: string): string => posix.extname(withoutDrive(path)),
  format,
  isAbsolute: (path: string): boolean => split(path).rest[0] === '/',
  join,
  normalize,
  parse,
  relative,
  resolve,
  toNamespacedPath,
};

export default Object.assign(win32, { posix, win32 });
