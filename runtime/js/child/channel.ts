// send, disconnect and the event message, for a child process and for its parent.

import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { startTimer } from '../core/timers';
import { utf8Decode } from '../encoding';
import { systemError } from '../net/wire';
import { invalidType, nodeError } from '../node/errors';
import type { EventEmitter } from '../node/events';
import { hold, reasons } from '../process/alive';
import { Stream } from './host';
import { deserialize, serialize } from './serialize';

function check(message: unknown, handle: unknown): void {
  if (message === undefined) throw nodeError(TypeError, 'ERR_MISSING_ARGS', 'The "message" argument must be specified');
  if (!['string', 'object', 'number', 'boolean'].includes(typeof message))
    throw invalidType('message', 'one of type string, object, number, or boolean', message);
  if (handle && typeof handle !== 'function')
    throw nodeError(
      TypeError,
      'ERR_INVALID_HANDLE_TYPE',
      "wasmatrix can't send sockets or servers; let the child listen on a port",
    );
}

/** As in Node.js, such messages don't cause the event message. */
function isInternal(message: unknown): boolean {
  const { cmd } = Object(message);
  return typeof cmd === 'string' && /^NODE_./s.test(cmd);
}

/**
 * Gives a ChildProcess or the global process its channel. That keeps the process alive while
 * isWanted says so, unless the app calls ref or unref. closed is called after the event disconnect.
 */
export function openChannel(
  target: EventEmitter,
  number: number,
  advanced: boolean,
  isWanted: () => boolean,
  closed?: () => void,
): void {
  const stream = new Stream(number, true);
  /** The messages that have arrived before the first listener. */
  const early: unknown[] = [];
  let referenced: boolean | undefined;
  const holds = (): boolean => referenced ?? isWanted();
  const refer = (value: boolean) => (): void => {
    referenced = value;
  };

  function finish(): void {
    if (!reasons.delete(holds)) return;
    stream.close();
    own.connected = false;
    own.channel = null;
    nextTick(() => target.emit('disconnect'));
    if (closed) startTimer(closed, 0);
  }

  function flush(): void {
    while (early.length > 0 && target.listenerCount('message') > 0) target.emit('message', early.shift(), undefined);
  }

  function receive(_: unknown, bytes?: Uint8Array | null): void {
    if (!bytes) {
      finish();
      return;
    }
    stream.read(receive);
    const message: unknown = advanced ? deserialize(bytes).value : JSON.parse(utf8Decode(bytes));
    if (isInternal(message)) target.emit('internalMessage', message);
    else early.push(message);
    flush();
  }

  const own = Object.assign(target, {
    connected: true,
    channel: {
      ref: refer(true),
      unref: refer(false),
    } as object | null,

    send(message: unknown, ...rest: unknown[]): boolean {
      check(message, rest[0]);
      const callback = rest.find((one) => typeof one === 'function') as Callback | undefined;
      const done = (error: unknown): void => {
        if (callback) nextTick(() => callback(error));
        else if (error) nextTick(() => target.emit('error', error));
      };
      if (!own.connected) {
        done(nodeError(Error, 'ERR_IPC_CHANNEL_CLOSED', 'Channel closed'));
        return false;
      }
      const result = stream.put(advanced ? serialize(message, { keepsBuffers: true }) : [JSON.stringify(message) ?? 'null']);
      if (result !== 0) done(result < 0 ? systemError('EPIPE', 'write') : null);
      else if (callback) {
        hold(done, true);
        stream.write([], (error) => {
          hold(done, false);
          done(error);
        });
      }
      return result > 0;
    },

    disconnect(): void {
      if (own.connected) finish();
      else target.emit('error', nodeError(Error, 'ERR_IPC_DISCONNECTED', 'IPC channel is already disconnected'));
    },
  });

  reasons.add(holds);
  target.on('newListener', (name) => name === 'message' && early.length > 0 && nextTick(flush));
  stream.read(receive);
}
