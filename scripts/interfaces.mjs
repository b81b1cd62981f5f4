// Usage: node scripts/interfaces.mjs [--check]
//
// Builds interfaces.wasm beside each directory runtime/wasi/*/wit. With --check, it writes nothing, and fails if one is
// out of date. The encoder and the packages of WASI come from jco, which `scripts/setup.sh --generate` installs.
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

process.chdir(fileURLToPath(new URL('..', import.meta.url)));

// The tests build their guests with the same version.
const tools = resolve('internal/guest/testdata/wasmtools/node_modules/@bytecodealliance');
const { componentEmbed, componentNew } = await import(pathToFileURL(join(tools, 'jco-transpile/dist/wasm-tools.js')));

const wasiVersions = ['0.2.12', '0.3.0'];

// encode returns a component that imports everything in the world of a directory.
async function encode(dir) {
  const witPath = mkdtempSync(join(tmpdir(), 'wit-'));
  try {
    cpSync(dir, witPath, { recursive: true });
    for (const version of wasiVersions) {
      const packages = join(tools, 'jco/lib/wit/builtin', version);
      for (const name of readdirSync(packages)) {
        cpSync(join(packages, name), join(witPath, 'deps', `${name}-${version}`), { recursive: true });
      }
    }
    return await componentNew(await componentEmbed({ witPath, dummy: true }), []);
  } catch (e) {
    throw new Error(`${dir}: ${e.message ?? e}`.replaceAll(witPath, dir));
  } finally {
    rmSync(witPath, { recursive: true });
  }
}

// importsOf returns the sections of a component before its first core module. They hold the imports and their types.
function importsOf(component) {
  const headerSize = 8, coreModule = 1;
  let at = headerSize;
  while (at < component.length && component[at] !== coreModule) {
    let size = 0, shift = 0;
    do {
      size += (component[++at] & 0x7f) << shift; // LEB128
      shift += 7;
    } while (component[at] & 0x80);
    at += 1 + size;
  }
  return component.subarray(0, at);
}

const check = process.argv.includes('--check');
for (const name of readdirSync('runtime/wasi')) {
  const dir = join('runtime/wasi', name, 'wit'), file = join('runtime/wasi', name, 'interfaces.wasm');
  if (!existsSync(dir)) {
    continue;
  }
  const fresh = importsOf(await encode(dir));
  if (!check) {
    writeFileSync(file, fresh);
  } else if (!existsSync(file) || !readFileSync(file).equals(fresh)) {
    console.error(`${file} is out of date; run \`make generate\``);
    process.exitCode = 1;
  }
}
