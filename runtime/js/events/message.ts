import { cloneWithTransfer, transferable, transferList } from '../clone';
import { checkInternal, internal, required, usvString } from '../core/idl';
import { cleanups } from '../core/run';
import { startTimer } from '../core/timers';
import { Event, type EventInit } from './event';
import { defineHandlers, type EventHandler, EventTarget, fire, hasListeners } from './target';

export interface MessageEventInit<T = unknown> extends EventInit {
  data?: T;
  origin?: string;
  lastEventId?: string;
  source?: MessagePort | null;
  ports?: Iterable<MessagePort>;
}

export class MessageEvent<T = unknown> extends Event {
  readonly #data: T | null;
  readonly #origin: string;
  readonly #lastEventId: string;
  readonly #source: MessagePort | null;
  readonly #ports: readonly MessagePort[];

  constructor(type: string, init: MessageEventInit<T> | null = null) {
    required('MessageEvent', arguments.length, 1);
    super(type, init);
    const { data = null, lastEventId = '', origin = '', ports = [], source = null } = init ?? {};
    this.#data = data;
    this.#lastEventId = `${lastEventId}`;
    this.#origin = usvString(origin);
    this.#ports = Object.freeze([...ports]);
    this.#source = source;
    if (!this.#ports.every(isPort) || (source !== null && !isPort(source))) {
      throw new TypeError('the ports and the source of a MessageEvent must be MessagePorts');
    }
  }

  get data(): T | null {
    return this.#data;
  }

  get origin(): string {
    return this.#origin;
  }

  get lastEventId(): string {
    return this.#lastEventId;
  }

  get source(): MessagePort | null {
    return this.#source;
  }

  get ports(): readonly MessagePort[] {
    return this.#ports;
  }
}

/** One end of a channel. A transfer moves it to a new port, with its messages. */
export interface End {
  port?: MessagePort;
  peer?: End;
  started?: boolean;
  /** The messages that it has not dispatched yet. */
  waiting: MessageEvent[];
  /** It was without a listener before, and may be so again after each message. */
  stalled?: boolean;
  /** Is called in a task of its own, after the last waiting message. */
  drained?: () => void;
  /** Takes its messages, if its port has moved to a worker or to a worker's parent. */
  forward?: (message: unknown, transfer: object[]) => void;
}

export let endOf: (port: MessagePort) => End | undefined;

export class MessagePort extends EventTarget {
  declare onmessage: EventHandler;
  declare onmessageerror: EventHandler;
  /** It is undefined after the port was closed or transferred. */
  #end: End | undefined;

  static {
    endOf = (port) => port.#end;
    transferable(MessagePort, (port) => {
      const end = port.#end;
      if (!end) throw new DOMException("a MessagePort can't be transferred after it was closed or transferred", 'DataCloneError');
      port.#end = undefined;
      end.started = false;
      return new MessagePort(internal, end);
    });
  }

  constructor(key: unknown = undefined, end: End = { waiting: [] }) {
    checkInternal(key);
    super();
    this.#end = end;
    end.port = this;
  }

  postMessage(message: unknown, options: Iterable<object> | { transfer?: Iterable<object> } | null = null): void {
    required('postMessage', arguments.length, 1);
    const list = transferList(
      Symbol.iterator in Object(options) ? { transfer: options as Iterable<object> } : (options as object),
    );
    if (list.includes(this)) throw new DOMException("a MessagePort can't transfer itself", 'DataCloneError');
    const peer = this.#end?.peer;
    if (peer?.forward) {
      peer.forward(message, list);
      return;
    }
    const lost = peer?.port !== undefined && list.includes(peer.port);
    const { copy, transferred } = cloneWithTransfer(message, list);
    if (!peer || lost) return;
    deliver(peer, messageEvent(copy, transferred.filter(isPort)));
  }

  start(): void {
    const end = this.#end;
    if (!end) return;
    end.started = true;
    flow(end);
  }

  close(): void {
    const end = this.#end;
    if (!end) return;
    this.#end = undefined;
    end.port = undefined;
    if (end.peer) end.peer.peer = undefined;
  }
}

defineHandlers(MessagePort, 'message', 'messageerror');

// Unlike a listener, a handler starts the port.
const onmessage = Object.getOwnPropertyDescriptor(MessagePort.prototype, 'onmessage');
const { start } = MessagePort.prototype;
Object.defineProperty(MessagePort.prototype, 'onmessage', {
  set(this: MessagePort, handler: EventHandler) {
    onmessage?.set?.call(this, handler);
    start.call(this);
  },
});

function isPort(value: unknown): value is MessagePort {
  return value instanceof MessagePort;
}

export function messageEvent(data: unknown, ports: MessagePort[]): MessageEvent {
  const event = new MessageEvent('message', { data, ports });
  // The constructor would turn undefined into null.
  return data === undefined ? Object.defineProperty(event, 'data', { value: undefined }) : event;
}

/** In Node.js, a port without a listener keeps its messages. On the web, a started one drops them. */
export const portRules = { needsListener: false };

/** How many tasks are on their way for an end. Each dispatches the oldest message. */
const tasks = new Map<End, number>();

// Tasks end with their run, and so do their messages.
cleanups.push(() => {
  for (const [end, count] of tasks) end.waiting.splice(0, count);
  tasks.clear();
});

/** Reports whether an end has a message that it is going to dispatch. */
export function isFlowing({ port, started, waiting }: End): boolean {
  return Boolean(port && started) && waiting.length > 0 && (!portRules.needsListener || hasListeners(port!, 'message'));
}

/** Starts the tasks that an end needs. A listener that is added anew for each message must not start a task for all of them. */
export function flow(end: End): void {
  let wanted = end.drained && end.waiting.length === 0 ? 1 : 0;
  if (isFlowing(end)) wanted = end.stalled ? 1 : end.waiting.length;
  for (let count = tasks.get(end) ?? 0; count < wanted; tasks.set(end, ++count)) startTimer(() => dispatchNext(end), 0);
}

function dispatchNext(end: End): void {
  const count = tasks.get(end)! - 1;
  if (count > 0) tasks.set(end, count);
  else tasks.delete(end);
  if (isFlowing(end)) {
    fire(end.port!, end.waiting.shift()!);
    end.stalled ||= !end.port || !hasListeners(end.port, 'message');
  } else if (end.waiting.length === 0) {
    const { drained } = end;
    end.drained = undefined;
    drained?.();
  }
  flow(end);
}

export function deliver(end: End, event: MessageEvent): void {
  if (end.forward) end.forward(event.data, [...event.ports]);
  else end.waiting.push(event);
  flow(end);
}

export class MessageChannel {
  readonly #port1: MessagePort;
  readonly #port2: MessagePort;

  constructor() {
    const one: End = { waiting: [] };
    one.peer = { waiting: [], peer: one };
    this.#port1 = new MessagePort(internal, one);
    this.#port2 = new MessagePort(internal, one.peer);
  }

  get port1(): MessagePort {
    return this.#port1;
  }

  get port2(): MessagePort {
    return this.#port2;
  }
}
