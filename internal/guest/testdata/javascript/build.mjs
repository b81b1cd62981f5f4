// Usage: build.mjs SOURCE OUT bundles a handler of HTTP requests in JavaScript, and builds a component from it.
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { _addPreopen } from '@bytecodealliance/preview2-shim/filesystem';
import { build } from 'esbuild';

// componentize-js is a component itself, and finds the directories that it may read when it is loaded.
_addPreopen('/', '/');
const { componentize } = await import('@bytecodealliance/componentize-js');

const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const [source, out] = process.argv.slice(2);
const tmp = mkdtempSync(join(tmpdir(), 'javascript-'));
try {
  // componentize-js knows an older version of the interfaces than jco, which has them.
  const packages = join(tmp, 'wit', 'deps');
  cpSync(here('../wasmtools/node_modules/@bytecodealliance/jco/lib/wit/builtin/0.2.12'), packages, { recursive: true });
  for (const file of readdirSync(packages, { recursive: true }).filter((name) => name.endsWith('.wit'))) {
    writeFileSync(join(packages, file), readFileSync(join(packages, file), 'utf8').replaceAll('0.2.12', '0.2.10'));
  }
  writeFileSync(join(tmp, 'wit', 'world.wit'), 'package test:guest; world guest { export wasi:http/incoming-handler@0.2.10; }');
  const sourcePath = join(tmp, 'bundle.js');
  const define = { 'process.env.NODE_ENV': '"production"' };
  await build({ entryPoints: [source], bundle: true, define, format: 'esm', nodePaths: [here('node_modules')], outfile: sourcePath, logLevel: 'warning' });
  const { component } = await componentize({ sourcePath, witPath: join(tmp, 'wit'), worldName: 'guest' });
  writeFileSync(out, component);
} finally {
  rmSync(tmp, { recursive: true });
}
