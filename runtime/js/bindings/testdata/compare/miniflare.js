// Serves a bundled app with Miniflare, and prints its URL. It ends with its standard input.

import { readFileSync } from 'node:fs';
import { convertV4MiniflareOptions, Miniflare } from 'miniflare';

const miniflare = new Miniflare(
  convertV4MiniflareOptions({
    host: '127.0.0.1',
    port: 0,
    cf: false,
    modules: true,
    script: readFileSync(process.argv[2], 'utf8'),
    compatibilityDate: '2026-06-01',
    compatibilityFlags: ['nodejs_compat'],
    d1Databases: ['DB'],
    kvNamespaces: ['KV'],
    r2Buckets: ['BUCKET'],
    queueProducers: { QUEUE: 'jobs' },
    queueConsumers: { jobs: { maxBatchSize: 1, maxBatchTimeout: 0 } },
  }),
);
console.log((await miniflare.ready).origin);
process.stdin.on('end', () => miniflare.dispose()).resume();
