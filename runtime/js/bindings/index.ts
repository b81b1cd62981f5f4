// Fills env before the app loads.

import { D1Database } from './d1';
import { offerDefault, offerKind } from './kinds';
import { KvNamespace } from './kv';
import { WorkerQueue } from './queue';
import { R2Bucket } from './r2';
import { allServices, serviceOf } from './service';
import './cache';
import './workers';

offerKind('json', (target) => JSON.parse(target));
offerKind('d1', (target) => new D1Database(target));
offerKind('kv', (target) => new KvNamespace(target));
offerKind('r2', (target) => new R2Bucket(target));
offerKind('queue', (target, _, delay) => new WorkerQueue(target, delay));
offerKind('service', serviceOf);
offerKind('assets', (_, name) => serviceOf('(assets)', name)); // the node answers for that component

offerDefault('DB', 'sql', new D1Database(''));
offerDefault('KV', 'kv', new KvNamespace(''));
offerDefault('BUCKET', 'blob', new R2Bucket(''));
offerDefault('QUEUE', 'queue', new WorkerQueue(''));
offerDefault('COMPONENTS', 'http', allServices);
