// The library of a process. Its modules have all the exports of Node's, for which handlers don't pay.

export * from './extended';

import './child/port';
import './fs/watch';
import './names';
import './process/globals';
import { self } from './child/host';
import { loadModule } from './core/modules';

declare function require(path: string): unknown;

// The node calls these, like those of core/entry.ts.
export { exitIfDone, startProcess, takeEvents } from './process';

// Programs reach these without an import, so they are completed at once.
for (const name of ['node:console', 'node:process', 'node:stream']) loadModule(name);

if (self) require('./child/self');
