// The ports between a worker and its parent. They all use one stream, on which each has a number.

import { cloneWithTransfer } from '../clone';
import type { Callback } from '../core/context';
import { startTimer } from '../core/timers';
import { Event, fire, hasListeners, MessageChannel, MessagePort } from '../events';
import { deliver, type End, endOf, messageEvent } from '../events/message';
import { callbacksOf } from '../events/target';
import { reasons } from '../process/alive';
import { Stream } from './host';
import { deserialize, serialize } from './serialize';

/** A message or the end of a port, or what a worker and its parent tell each other. */
type Head = [kind: string, port: number, moved: number[]];

/** These tell the other guest that the peer of an end was closed. */
const closers = new WeakMap<End, () => void>();
/** The ends whose peer was closed while messages still waited for them. */
const orphans = new WeakSet<End>();
const unreferenced = new WeakSet<MessagePort>();
const links = new Set<Link>();

/** Closes an end after the messages that it has got, because its peer is gone. */
function closeAfterMessages(end: End): void {
  end.peer = undefined;
  const closer = closers.get(end);
  startTimer(() => (closer ? closer() : end.waiting.length > 0 ? orphans.add(end) : end.port?.close()), 0);
}

export class Link {
  /** The first port of each side. */
  readonly port: MessagePort;
  readonly #stream: Stream;
  /** The ends that stand for ports of the other guest. */
  readonly #ends = new Map<number, End>();
  #last: number;
  readonly #holds = (): boolean =>
    [...this.#ends.values()].some(({ peer }) => peer?.port && hasListeners(peer.port, 'message') && !unreferenced.has(peer.port));

  /** told gets what isn't for a port. It gets the kind "end" last. */
  constructor(
    stream: number,
    isParent: boolean,
    private readonly told: (kind: string, value: unknown) => void,
  ) {
    this.#stream = new Stream(stream, true);
    this.#last = isParent ? 1 : 2; // they never choose the same number
    this.port = this.#newPort(0);
    links.add(this);
    reasons.add(this.#holds);
    const receive = (_: unknown, bytes?: Uint8Array | null): void => {
      if (!bytes) {
        this.#end();
        return;
      }
      this.#stream.read(receive);
      this.#receive(bytes);
    };
    this.#stream.read(receive);
  }

  /** Returns a function that sends a value. All that may throw because of the value happens before. */
  static prepare(kind: string, value: unknown, list: object[], last: number, port = 0): (link: Link) => void {
    const ports = list.filter((item) => item instanceof MessagePort);
    const odd = list.find((item) => !(item instanceof MessagePort || item instanceof ArrayBuffer));
    if (odd)
      throw new DOMException('only an ArrayBuffer or a MessagePort can be transferred to another thread', 'DataCloneError');
    const moved = ports.map((_, n) => last + 2 * (n + 1));
    const chunks = serialize(value, { head: [kind, port, moved], ports });
    const { transferred } = cloneWithTransfer(undefined, ports);
    return (link) => {
      link.#stream.put(chunks);
      link.#last += 2 * moved.length;
      for (const [n, number] of moved.entries()) link.#forward(endOf(transferred[n] as MessagePort)!, number);
      for (const item of list) if (item instanceof ArrayBuffer && !item.detached) item.transfer(0);
    };
  }

  send(kind: string, value?: unknown, list: object[] = [], port = 0): void {
    Link.prepare(kind, value, list, this.#last, port)(this);
  }

  /** Handles the next thing that has arrived, and reports whether there was one. */
  receiveNow(): boolean {
    const bytes = this.#stream.take();
    if (bytes) this.#receive(bytes);
    return Boolean(bytes);
  }

  #newPort(number: number): MessagePort {
    const { port1, port2 } = new MessageChannel();
    this.#forward(endOf(port2)!, number);
    return port1;
  }

  /** Lets an end stand for the other guest's port with a number. */
  #forward(end: End, number: number): void {
    const close = (): unknown => this.#ends.delete(number) && this.send('close', undefined, [], number);
    end.port = undefined;
    end.forward = (message, list) => this.send('message', message, list, number);
    this.#ends.set(number, end);
    closers.set(end, close);
    for (const event of end.waiting.splice(0)) deliver(end, event);
    if (!end.peer) close();
  }

  #receive(bytes: Uint8Array): void {
    const { head, value, ports } = deserialize(bytes, ([, , moved]: Head) => moved.map((number) => this.#newPort(number)));
    const [kind, number] = head;
    const peer = this.#ends.get(number)?.peer;
    if (kind === 'close') this.#drop(number);
    else if (kind !== 'message') this.told(kind, value);
    else if (peer) deliver(peer, messageEvent(value, ports));
  }

  #drop(number: number): void {
    const peer = this.#ends.get(number)?.peer;
    this.#ends.delete(number);
    if (peer) closeAfterMessages(peer);
  }

  #end(): void {
    this.#stream.close();
    links.delete(this);
    reasons.delete(this.#holds);
    for (const number of [...this.#ends.keys()]) this.#drop(number);
    this.told('end', undefined);
  }
}

export function receiveMessageOnPort(port: MessagePort): { message: unknown } | undefined {
  const end = endOf(port);
  if (!end) return undefined;
  const { started } = end;
  end.started = false;
  for (const link of links) while (end.waiting.length === 0 && link.receiveNow());
  end.started = started;
  const event = end.waiting.shift();
  return event && { message: event.data };
}

// In Node.js, a port is also like an EventEmitter, starts with its first listener, and has the event close.

type Listener = Callback & { listener?: Callback };
const { addEventListener, close } = MessagePort.prototype;

function listenOn(port: MessagePort, type: string, listener: Callback, once: boolean): MessagePort {
  const call = (event: { data?: unknown }): unknown => listener.call(port, event.data);
  port.addEventListener(type, Object.assign(call, { listener }), { once });
  return port;
}

const methods: ThisType<MessagePort> = {
  addEventListener(...args: Parameters<MessagePort['addEventListener']>): void {
    addEventListener.apply(this, args);
    const end = endOf(this);
    if (args[0] !== 'message' || !end) return;
    this.start();
    if (orphans.delete(end)) closeAfterMessages(end);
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
    const found = (callbacksOf(this, type) as Listener[]).find((one) => (one.listener ?? one) === listener);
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
