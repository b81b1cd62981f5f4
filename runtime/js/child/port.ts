// In Node.js, a port is also like an EventEmitter, starts with its first listener, and has the event close.

import type { Callback } from '../core/context';
import { startTimer } from '../core/timers';
import { Event, fire, hasListeners, MessagePort } from '../events';
import { type End, endOf, flow, isFlowing, portRules } from '../events/message';
import { callbacksOf } from '../events/target';

/** These tell the other guest that the peer of an end was closed. */
export const closers = new WeakMap<End, () => void>();
export const unreferenced = new WeakSet<MessagePort>();

/** Closes an end after the messages that it has got, because its peer is gone. */
export function closeAfterMessages(end: End): void {
  end.peer = undefined;
  const closer = closers.get(end);
  end.drained = closer ?? (() => end.port?.close());
  flow(end);
}

/** Calls a function in a later task, when a port has dispatched the messages for which it has a listener. */
export function afterMessages(port: MessagePort, done: () => void): void {
  startTimer(() => {
    const end = endOf(port);
    if (end && isFlowing(end)) afterMessages(port, done);
    else done();
  }, 0);
}

portRules.needsListener = true;

type Listener = Callback & { listener?: Callback };
const { addEventListener, close } = MessagePort.prototype;

const findOn = (port: MessagePort, type: string, listener: Callback): Listener | undefined =>
  (callbacksOf(port, type) as Listener[]).find((one) => (one.listener ?? one) === listener);

function listenOn(port: MessagePort, type: string, listener: Callback, once: boolean): MessagePort {
  if (findOn(port, type, listener)) return port;
  const call = (event: { data?: unknown }): unknown => listener.call(port, event.data);
  port.addEventListener(type, Object.assign(call, { listener }), { once });
  return port;
}

const methods: ThisType<MessagePort> = {
  addEventListener(...args: Parameters<MessagePort['addEventListener']>): void {
    const isMessage = args[0] === 'message';
    if (isMessage && !hasListeners(this, 'message')) unreferenced.delete(this);
    addEventListener.apply(this, args);
    if (isMessage) this.start();
  },

  close(closed?: Callback): void {
    const end = endOf(this);
    if (!end) return;
    if (typeof closed === 'function') listenOn(this, 'close', closed, true);
    close.call(this);
    const closer = end.peer && closers.get(end.peer);
    if (closer) closer();
    else if (end.peer) closeAfterMessages(end.peer);
    startTimer(() => fire(this, new Event('close')), 0);
  },

  on(type: string, listener: Callback) {
    return listenOn(this, type, listener, false);
  },

  once(type: string, listener: Callback) {
    return listenOn(this, type, listener, true);
  },

  off(type: string, listener: Callback) {
    const found = findOn(this, type, listener);
    if (found) this.removeEventListener(type, found);
    return this;
  },

  removeAllListeners(only?: string) {
    for (const type of only ? [only] : ['message', 'messageerror', 'close']) {
      for (const listener of callbacksOf(this, type)) this.removeEventListener(type, listener);
    }
    return this;
  },

  listenerCount(type: string): number {
    return callbacksOf(this, type).length;
  },

  ref(): void {
    unreferenced.delete(this);
  },

  unref(): void {
    unreferenced.add(this);
  },

  hasRef(): boolean {
    return hasListeners(this, 'message') && !unreferenced.has(this);
  },
};

const { on, off } = methods as Record<string, Callback>;
for (const [name, value] of Object.entries({ ...methods, addListener: on, removeListener: off })) {
  Object.defineProperty(MessagePort.prototype, name, { value, writable: true, configurable: true });
}
