import { report } from '../core/errors';
import { required } from '../core/idl';
import { cancel, ErrorEvent, type Event, stateOf } from './event';
import type { AbortSignal } from './signal';

// biome-ignore lint/suspicious/noExplicitAny: a listener names the class of its events itself
type AnyEvent = any;
export type EventListener = ((event: AnyEvent) => unknown) | { handleEvent(event: AnyEvent): unknown };
export type EventHandler = ((event: AnyEvent) => unknown) | null;

export interface ListenerOptions {
  capture?: boolean;
  once?: boolean;
  passive?: boolean;
  signal?: AbortSignal;
}

interface Listener {
  callback: EventListener;
  capture: boolean;
  once?: boolean;
  passive?: boolean;
  removed?: boolean;
  /** The value of an attribute such as onabort, if this listener stands for one. */
  handler?: EventHandler;
  /** Stops waiting for the option signal. */
  release?: () => void;
}

/** The lists are replaced and never changed, so a dispatch needs no copy. */
type Listeners = Map<string, readonly Listener[]>;

/** AbortSignal extends EventTarget, so this file can't import it. signal.ts sets these. */
export const signals = {} as {
  /** Throws a TypeError if the value is no signal. */
  aborted(signal: AbortSignal): boolean;
  onAbort(signal: AbortSignal, algorithm: () => void): () => void;
};

const ofGlobal: Listeners = new Map();
const none: readonly Listener[] = [];
let listenersOf: (target: EventTarget) => Listeners;
let listOf: (target: EventTarget, type: string) => readonly Listener[];

/** The global object is a target, too. Its methods can be called without it. */
export const globalTarget = globalThis as unknown as EventTarget;

export class EventTarget {
  #listeners: Listeners | undefined;

  static {
    listenersOf = (target) => {
      if (target === globalTarget) return ofGlobal;
      target.#listeners ??= new Map();
      return target.#listeners;
    };
    listOf = (target, type) => (target === globalTarget ? ofGlobal : target.#listeners)?.get(type) ?? none;
  }

  addEventListener(type: string, callback: EventListener | null, options: ListenerOptions | boolean = false): void {
    required('addEventListener', arguments.length, 2);
    const target = this ?? globalTarget;
    const name = `${type}`;
    checkCallback(callback);
    const { capture, once, passive, signal } = flatten(options);
    if ((signal !== undefined && signals.aborted(signal)) || !callback || find(target, name, callback, !!capture)) return;
    const listener: Listener = { callback, capture: !!capture, once: !!once, passive: !!passive };
    add(target, name, listener);
    if (signal) listener.release = signals.onAbort(signal, () => remove(target, name, listener));
  }

  removeEventListener(type: string, callback: EventListener | null, options: ListenerOptions | boolean = false): void {
    required('removeEventListener', arguments.length, 2);
    const target = this ?? globalTarget;
    const name = `${type}`;
    checkCallback(callback);
    const listener = find(target, name, callback, !!flatten(options).capture);
    if (listener) remove(target, name, listener);
  }

  dispatchEvent(event: Event): boolean {
    if (stateOf(event).dispatching) throw new DOMException('the event is already being dispatched', 'InvalidStateError');
    return dispatch(this ?? globalTarget, event, false);
  }
}

function checkCallback(callback: unknown): void {
  if (callback !== null && callback !== undefined && Object(callback) !== callback) {
    throw new TypeError('a listener must be a function, or an object with the method handleEvent');
  }
}

function flatten(options: ListenerOptions | boolean): ListenerOptions {
  return Object(options) === options ? (options as ListenerOptions) : { capture: !!options };
}

function find(target: EventTarget, type: string, callback: unknown, capture: boolean): Listener | undefined {
  return listOf(target, type).find((listener) => listener.callback === callback && listener.capture === capture);
}

function add(target: EventTarget, type: string, listener: Listener): void {
  listenersOf(target).set(type, listOf(target, type).concat(listener));
}

function remove(target: EventTarget, type: string, listener: Listener): void {
  listener.removed = true;
  listener.release?.();
  const rest = listOf(target, type).filter((other) => other !== listener);
  if (rest.length > 0) listenersOf(target).set(type, rest);
  else listenersOf(target).delete(type);
}

/** Reports whether anything listens, so that the caller can skip creating the event. */
export function hasListeners(target: EventTarget, type: string): boolean {
  return listOf(target, type).length > 0;
}

/** Returns the listeners of an event, for node:events. */
export function callbacksOf(target: EventTarget, type: string): EventListener[] {
  return listOf(target, type).map((listener) => listener.handler ?? listener.callback);
}

/** Dispatches an event of our own. It returns false if a listener has canceled the event. */
export function fire(target: EventTarget, event: Event): boolean {
  return dispatch(target, event, true);
}

function dispatch(target: EventTarget, event: Event, trusted: boolean): boolean {
  const state = stateOf(event);
  const listened = hasListeners(target, state.type);
  state.trusted = trusted;
  state.target = target;
  state.dispatching = true;
  if (listened) {
    invoke(target, event, true);
    invoke(target, event, false);
  }
  state.dispatching = false;
  state.stopped = false;
  state.stoppedImmediately = false;
  return !state.canceled;
}

function invoke(target: EventTarget, event: Event, capture: boolean): void {
  const state = stateOf(event);
  if (state.stopped) return;
  for (const listener of listOf(target, state.type)) {
    if (listener.removed || listener.capture !== capture) continue;
    if (listener.once) remove(target, state.type, listener);
    state.passive = !!listener.passive;
    try {
      const { callback } = listener;
      if (typeof callback === 'function') callback.call(target, event);
      else callback.handleEvent(event);
    } catch (error) {
      report(error);
    }
    state.passive = false;
    if (state.stoppedImmediately) return;
  }
}

/** Adds attributes such as onmessage to a class. */
export function defineHandlers(type: { prototype: object }, ...events: string[]): void {
  for (const name of events) {
    Object.defineProperty(type.prototype, `on${name}`, {
      configurable: true,
      enumerable: true,
      get(this: EventTarget): EventHandler {
        return listOf(this ?? globalTarget, name).find((listener) => listener.handler)?.handler ?? null;
      },
      set(this: EventTarget, handler: EventHandler) {
        setHandler(this ?? globalTarget, name, handler);
      },
    });
  }
}

/** A new handler takes the place of the old one among the listeners. */
function setHandler(target: EventTarget, type: string, handler: EventHandler): void {
  const old = listOf(target, type).find((listener) => listener.handler);
  if (Object(handler) !== handler) {
    if (old) remove(target, type, old);
  } else if (old) {
    old.handler = handler;
  } else {
    const listener: Listener = { capture: false, handler, callback: (event) => callHandler(target, listener.handler, event) };
    add(target, type, listener);
  }
}

function callHandler(target: EventTarget, handler: unknown, event: Event): void {
  if (typeof handler !== 'function') return;
  const canceled =
    target === globalTarget && event instanceof ErrorEvent && event.type === 'error'
      ? handler.call(target, event.message, event.filename, event.lineno, event.colno, event.error) === true
      : handler.call(target, event) === false;
  if (canceled) cancel(stateOf(event));
}
