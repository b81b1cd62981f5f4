// Serves the Worker of the working directory in workerd, as wrangler would deploy it.

import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { parse, resolve } from 'node:path';
import { convertV4MiniflareOptions, Miniflare } from 'miniflare';
import { unstable_getMiniflareWorkerOptions, unstable_readConfig } from 'wrangler';

const out = resolve(process.env.DATA, 'bundle');
execFileSync('wrangler', ['deploy', '--dry-run', '--outdir', out], { stdio: 'inherit' });
const config = unstable_readConfig({}, { useRedirectIfAvailable: true });
const { modulesRules, ...options } = unstable_getMiniflareWorkerOptions(config).workerOptions;
const modules = [...new Set([...globSync(`${parse(config.main).name}.*js`, { cwd: out }), ...globSync('**/*.{js,mjs,wasm}*', { cwd: out })])]
  .filter((name) => !name.endsWith('.map'))
  .map((name) => ({ type: name.includes('.wasm') ? 'CompiledWasm' : 'ESModule', path: resolve(out, name) }));
const { HOST: host, PORT } = process.env;
await new Miniflare(convertV4MiniflareOptions({ ...options, name: config.name, modules, modulesRoot: out, host, port: +PORT, cf: false })).ready;
