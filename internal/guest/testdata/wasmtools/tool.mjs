// Usage: tool.mjs new MODULE OUT [WIT] turns a command for WASI preview 1 into a component. The file
//        WIT describes a world with further imports.
//        tool.mjs embed MODULE OUT WIT only adds the section component-type with that world.
//        tool.mjs parse DIR OUT translates the text files (.wat) in a directory.
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { componentEmbed, componentNew, parse } from '@bytecodealliance/jco-transpile/wasm-tools';

const jco = fileURLToPath(new URL('./node_modules/@bytecodealliance/jco/lib/', import.meta.url));

// embed adds the description of a world to a module. The packages of WASI must be in a directory deps beside it.
async function embed(binary, wit) {
  const witPath = mkdtempSync(join(tmpdir(), 'wit-'));
  try {
    cpSync(wit, join(witPath, 'world.wit'));
    for (const version of ['0.2.12', '0.3.0']) {
      const packages = join(jco, 'wit', 'builtin', version);
      for (const name of readdirSync(packages)) {
        cpSync(join(packages, name), join(witPath, 'deps', `${name}-${version}`), { recursive: true });
      }
    }
    return await componentEmbed({ binary, witPath });
  } finally {
    rmSync(witPath, { recursive: true });
  }
}

const [command, from, to, wit] = process.argv.slice(2);
if (command === 'new') {
  const adapter = readFileSync(join(jco, 'wasi_snapshot_preview1.command.wasm'));
  const module = wit ? await embed(readFileSync(from), wit) : readFileSync(from);
  writeFileSync(to, await componentNew(module, [['wasi_snapshot_preview1', adapter]]));
} else if (command === 'embed') {
  writeFileSync(to, await embed(readFileSync(from), wit));
} else {
  for (const name of readdirSync(from).filter((name) => name.endsWith('.wat'))) {
    try {
      writeFileSync(join(to, name.replace(/wat$/, 'wasm')), await parse(readFileSync(join(from, name), 'utf8')));
    } catch (e) {
      throw new Error(`${name}: ${e.message ?? e}`);
    }
  }
}
