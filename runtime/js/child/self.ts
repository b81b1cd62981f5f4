// Makes the global process that of a child, before any code of the app runs.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { loadModule } from '../core/modules';
import { nextTick } from '../core/ticks';
import { dataOf } from '../fs/parts';
import { systemError } from '../net/wire';
import { workingDirectory } from '../node/path';
import process from '../node/process';
import { Readable } from '../node/stream';
import { signals } from '../node/system';
import { reasons } from '../process/alive';
import { openChannel } from './channel';
import { execPath } from './command';
import { channelOfChild, Stream, self } from './host';

const { pid, piped, start } = self!;

function pipedInput(): Readable {
  const stream = new Stream(0);
  let [waits, referenced] = [false, true];
  const input = new Readable({
    read(): void {
      waits = true;
      stream.read((_, chunk) => {
        waits = false;
        input.push(chunk);
      });
    },
  });
  const refer = (holds: boolean) => (): Readable => {
    referenced = holds;
    return input;
  };
  reasons.add(() => waits && referenced && !input.destroyed && (!input.isPaused() || input.listenerCount('readable') > 0));
  return Object.assign(input, { fd: 0, ref: refer(true), unref: refer(false) });
}

function pipeOutput(fd: 1 | 2): void {
  const [output, stream] = [fd === 1 ? process.stdout : process.stderr, new Stream(fd)];
  const write = (chunk: unknown, ...rest: unknown[]): boolean => {
    const done = (typeof rest.at(-1) === 'function' ? rest.pop() : undefined) as Callback | undefined;
    host.processWrite(fd, dataOf('data', chunk, rest[0]));
    const error = stream.put([]) < 0 ? systemError('EPIPE', 'write') : null;
    if (done) nextTick(() => done(error));
    if (error) nextTick(() => output.emit('error', error));
    return !error;
  };
  const end = (...args: unknown[]): unknown => {
    const done = (typeof args.at(-1) === 'function' ? args.pop() : undefined) as Callback | undefined;
    if (args[0] !== undefined) write(args[0], args[1]);
    if (!start.worker) stream.shutdown(); // a worker may share the stream with its process
    if (done) nextTick(done);
    nextTick(() => output.emit('finish'));
    return output;
  };
  Object.assign(output, { write, end });
}

/** The host ends a child at a signal for which it has no listener. */
function reportListeners(): void {
  const report = (name: unknown, listens: boolean): void => {
    if (Object.hasOwn(signals, name as string)) host.childHandle(signals[name as string], listens);
  };
  process.on('newListener', (name) => report(name, true));
  process.on('removeListener', (name) => report(name, process.listenerCount(name as string) > 0));
}

for (const name of Object.keys(process.env)) delete process.env[name];
Object.assign(process.env, start.env);
workingDirectory.path = start.cwd;
const script = start.program.script ?? (start.worker && '[worker eval]');
Object.assign(process, {
  pid: start.worker?.pid ?? pid,
  ppid: start.ppid,
  argv: [execPath, ...(script ? [script] : []), ...start.args],
  execArgv: start.execArgv,
  ...(piped[0] && { stdin: pipedInput() }),
});
for (const fd of [1, 2] as const) if (piped[fd]) pipeOutput(fd);

if (start.worker) {
  loadModule('node:worker_threads');
} else {
  reportListeners();
  const listens = (): boolean => process.listenerCount('message') + process.listenerCount('disconnect') > 0;
  if (piped[channelOfChild]) openChannel(process, channelOfChild, Boolean(start.advanced), listens);
  if (process.env.NODE_UNIQUE_ID) loadModule('node:cluster'); // it changes how servers listen
}
