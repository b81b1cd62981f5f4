// The modules that come from the node, and not from files.

import type { Callback } from '../core/context';
import { loadModule, offeredModules } from '../core/modules';
import { directoryOf, fileAt, type Manifest, manifestIn, packageAround, readText } from './resolve';
import { type Loader, threadStreamWith } from './transports';

const offered = new Set(offeredModules());
const ofNode = [...offered].filter((name) => name.startsWith('node:')).map((name) => name.slice('node:'.length));

/** The modules that need no prefix. */
export const bare = new Set(ofNode.filter((name) => name !== 'sqlite'));

export const isBuiltin = (name: string): boolean => offered.has(name) || bare.has(name);
export const loadBuiltin = (name: string): unknown => loadModule(bare.has(name) ? `node:${name}` : name);

/** Makes the node's own version of a package. See also ownVersions in builder/jsbuild/provided.go. */
type Replace = (name: string, version: string, loader: Loader, file: string) => unknown;

const versioned =
  (module: string): Replace =>
  (name, version) =>
    (loadModule(module) as Callback)(name, ...version.split('.', 2).map(Number));

const ofSharp = (): { addOn: Callback; platform: unknown } => loadModule('wasmatrix:sharp') as ReturnType<typeof ofSharp>;

/** Only the file that loads the add-on is replaced. It has the constructor next to it. */
const addOnOfSharp: Replace = (_name, _version, loader, file) =>
  ofSharp().addOn(() => loader.realRequire(file.replace(/sharp(\.\w+)$/, 'constructor$1')));

/** Returns what sharp gets for the modules that choose its binary. See also builder/jsbuild/sharp.go. */
export function platformForSharp(name: string, importer: string): unknown {
  const isAsked = /^(detect-libc|\.\/libvips(\.[cm]js)?)$/.test(name) && packageAround(directoryOf(importer))?.name === 'sharp';
  return isAsked ? ofSharp().platform : undefined;
}

const ownVersions = new Map<string, Replace>([
  ['@node-rs/argon2', versioned('wasmatrix:argon2')],
  ['argon2', versioned('wasmatrix:argon2')],
  ['bcrypt', versioned('wasmatrix:bcrypt')],
  ['bcryptjs', versioned('wasmatrix:bcrypt')],
  ['better-sqlite3', () => loadModule('wasmatrix:better-sqlite3')],
  ['sharp', addOnOfSharp],
  ['sqlite3', () => loadModule('wasmatrix:sqlite3')],
  ['thread-stream', (_name, _version, loader) => threadStreamWith(loader)],
  ['real-require', (_name, _version, loader) => loader],
]);

const isWhole = (name: string): boolean => ownVersions.has(name) && name !== 'sharp';

/** Recognizes a provided package under any name. See signature in builder/jsbuild/provided.go. */
export interface Signature {
  package: string;
  entry: string;
  file?: string;
  pattern?: string;
}

/** An installed package, and the provided one that it is. */
type Found = [original: string, dir: string, manifest: Manifest | undefined];

function findByName(asked: string, file: string): Found | undefined {
  const name = asked.replace(/-[0-9a-f]{16}$/, ''); // Turbopack adds a hash, and links that name to the package
  if (!isWhole(name)) return undefined;
  const at = file.lastIndexOf(`/node_modules/${name}/`);
  const manifest = packageAround(at < 0 ? directoryOf(file) : `${file.slice(0, at)}/node_modules/${name}`);
  const [installed, dir] = [manifest?.name ?? name, manifest?.dir ?? directoryOf(file)];
  if (isWhole(installed)) return [installed, dir, manifest];
  return /^(bcrypt|better-sqlite3$)/.test(name) ? [name, dir, manifest] : undefined; // see aliasesToo in provided.go
}

const bySignature = new Map<string, Found | undefined>();

function findBySignature(file: string, signatures: Signature[]): Found | undefined {
  if (bySignature.has(file)) return bySignature.get(file);
  let found: Found | undefined;
  for (const s of signatures.filter(({ entry }) => file.endsWith(`/${entry}`))) {
    const dir = file.slice(0, -s.entry.length - 1);
    const manifest = readableManifest(dir);
    const telling = manifest && s.file && fileAt(`${dir}/${s.file}`);
    if (manifest?.name === s.package || (telling && new RegExp(s.pattern!).test(readText(telling)))) {
      found ??= [s.package, dir, manifest];
    }
  }
  bySignature.set(file, found);
  return found;
}

function readableManifest(dir: string): Manifest | undefined {
  try {
    return manifestIn(dir);
  } catch {
    return undefined; // the file that is loaded may not depend on this package.json
  }
}

const replacements: Record<string, unknown> = {};

/** Returns the node's own version of an installed package that is native or slow, if it has one. */
export function replacementOf(asked: string, file: string, loader: Loader, signatures: Signature[] = []): unknown {
  const found = findByName(asked, file) ?? findBySignature(file, signatures);
  if (!found) return undefined;
  const [original, dir, manifest] = found;
  const version = (manifest?.name ?? original) === original ? `${manifest?.version}` : ''; // a fork counts in its own way
  const key = `${original} ${isWhole(original) ? dir : file}`;
  replacements[key] ??= ownVersions.get(original)!(original, version, loader, file);
  return replacements[key];
}
