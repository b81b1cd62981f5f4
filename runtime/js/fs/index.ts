// node:fs.

import type { Callback } from '../core/context';
import { callable } from '../node/callable';
import { checkFunction } from '../node/errors';
import { lacks } from '../node/lacking';
import { resolve } from '../node/path';
import { soon, withCallback, withPromise } from '../node/tasks';
import { constants } from './constants';
import * as content from './content';
import { Dir } from './dir';
import { abortably, absolute, host, textOf } from './host';
import * as names from './names';
import { secondsOf } from './parts';
import { promises, transfers } from './promises';
import { readFile } from './reads';
import { Dirent, initStats, Stats } from './stats';
import * as streams from './streams';

const promisified = Symbol.for('nodejs.util.promisify.custom');
const fs: Record<string, Callback> = lacks('fs', 'glob globSync lutimes lutimesSync openAsBlob unwatchFile watch watchFile');

for (const [name, f] of Object.entries<Callback>({ ...content, ...names })) {
  fs[`${name}Sync`] = f;
  fs[name] = withCallback(f);
}

fs.readFile = withCallback(readFile);
for (const [name, write] of Object.entries({ writeFile: content.writeFile, appendFile: content.appendFile })) {
  fs[name] = withCallback((file, data, options) => abortably(options, () => write(file, data, options)));
}

for (const [name, f] of Object.entries(transfers)) {
  fs[name] = Object.assign(
    withCallback(f, (result) => Object.values(result as object)),
    { [promisified]: withPromise(f) },
  );
}

// Unlike their native forms, these two accept a slash, "." and ".." after a file, as in Node.js.
const realpath: Callback = (path, options) => {
  const [first, ...rest] = absolute(textOf(path) || '.').split(/\/\.\.(?=\/|$)/);
  const last = rest.reduce((at, next) => resolve(names.realpath(at), `..${next}`), resolve('/', first));
  return names.realpath(last, options);
};
fs.realpath = Object.assign(withCallback(realpath), { native: fs.realpath });
fs.realpathSync = Object.assign(realpath, { native: fs.realpathSync });

function existsSync(path: unknown): boolean {
  try {
    return Boolean(host.fsLookup(absolute(path), true));
  } catch {
    return false; // as in Node.js, for any reason
  }
}

function exists(path: unknown, done: Callback): void {
  checkFunction('cb', done);
  soon(() => done(existsSync(path)));
}

const { close } = fs;

export default Object.assign(fs, streams, {
  Stats: callable('Stats', Stats, initStats),
  _toUnixTimestamp: secondsOf,
  ...{ Dir, Dirent, constants, promises, existsSync, F_OK: 0, X_OK: 1, W_OK: 2, R_OK: 4 },
  close: (fd: number, done?: Callback) => (done === undefined ? content.close(fd) : close(fd, done)),
  exists: Object.assign(exists, { [promisified]: withPromise(existsSync) }),
});
