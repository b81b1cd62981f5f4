// node:fs.

import type { Callback } from '../core/context';
import { lacks } from '../node/lacking';
import { soon, withCallback, withPromise } from '../node/tasks';
import { constants } from './constants';
import * as content from './content';
import { absolute, host } from './host';
import * as names from './names';
import { promises, transfers } from './promises';
import { readFile } from './reads';
import { Dirent, Stats } from './stats';
import * as streams from './streams';

const promisified = Symbol.for('nodejs.util.promisify.custom');
const fs: Record<string, Callback> = lacks('fs', 'glob globSync lutimes lutimesSync openAsBlob unwatchFile watch watchFile');

for (const [name, f] of Object.entries<Callback>({ ...content, ...names })) {
  fs[`${name}Sync`] = f;
  fs[name] = withCallback(f);
}

fs.readFile = withCallback(readFile);

for (const [name, f] of Object.entries(transfers)) {
  fs[name] = Object.assign(
    withCallback(f, (result) => Object.values(result as object)),
    { [promisified]: withPromise(f) },
  );
}

for (const native of [fs.realpath, fs.realpathSync]) Object.assign(native, { native });

function existsSync(path: unknown): boolean {
  try {
    return Boolean(host.fsLookup(absolute(path), true));
  } catch {
    return false; // as in Node.js, for any reason
  }
}

const { close } = fs;

export default Object.assign(fs, streams, {
  ...{ Dirent, Stats, constants, promises, existsSync, F_OK: 0, X_OK: 1, W_OK: 2, R_OK: 4 },
  close: (fd: number, done?: Callback) => (done === undefined ? content.close(fd) : close(fd, done)),
  exists: Object.assign((path: unknown, done: Callback) => soon(() => done(existsSync(path))), {
    [promisified]: withPromise(existsSync),
  }),
});
