// The trigger of an object, and of the call of an entrypoint.

import type { Callback } from '../core/context';
import { isLiteral } from '../bindings/serialize';
import { WorkerEntrypoint } from '../bindings/workers';
import { describe, report } from '../core/errors';
import { internal } from '../core/idl';
import { app, ExecutionContext, env, triggers } from '../core/run';
import { HostBody, isResponse, type Request } from '../http';
import { listIn } from '../http/body';
import { removeHeader } from '../http/headers';
import { isUnusable } from '../http/payload';
import { runAlarm } from './alarm';
import { host, type ObjectEvent } from './host';
import { linkOf } from './link';
import { watchMemory } from './memory';
import { asLiterals, decode, Outgoing } from './message';
import { DurableObjectId } from './namespace';
import { unknownMethod } from './pipeline';
import { receiveFrame, releaseUnreturned, returnSocket } from './sockets';
import { DurableObjectState, resetFor } from './state';
import { DurableObjectStorage } from './storage';
import { asksForSocket, type CallValue, type ReplyValue } from './stub';

type Target = Record<string, Callback | undefined>;
type TargetClass = new (ctx: object, env: object) => Target;

export let isObject = false;
let object: Target | undefined;
/** Lets the guest of an entrypoint end. */
let finish: () => void;
let unanswered = 0;

triggers.object = () => {
  const self = host.objectSelf();
  if (self) {
    isObject = true;
    watchMemory();
    const storage = new DurableObjectStorage(() => !object || typeof object.alarm === 'function');
    const ctx = new DurableObjectState(new DurableObjectId(internal, self[1], self[2]), storage);
    try {
      object = new (app.exports[self[0]] as TargetClass)(ctx, env);
    } catch (error) {
      resetFor(error);
    }
  }
  return new Promise<void>((resolve) => {
    finish = resolve;
  });
};

/** The node calls this. */
export function takeEvent(event: ObjectEvent): void {
  if (event[0] === 0) void answer(event[1], event[2], event[3], event[4]);
  else if (event[0] === 2) void receiveFrame(object!, event[1], event[2]);
  else {
    runAlarm(event[2], (about) => object!.alarm?.(about)).then((reply) => host.objectReply(event[1], reply), resetFor);
  }
}

async function answer(call: number, text: string, stream: number, caller: string): Promise<void> {
  const body = stream > 0 ? new HostBody(stream, -1) : undefined;
  let streaming: Promise<void> | undefined;
  unanswered++;
  try {
    if (stream < 0) throw Object.assign(new Error(text), { overloaded: true });
    const value = decode(text, body) as CallValue;
    const request = value[0] === 'fetch' ? signed(value[1]![0] as Request, caller) : undefined;
    const result = await invoke(value, caller);
    if (request && !isResponse(result)) throw new TypeError('the handler fetch must return a Response');
    streaming = reply(call, [true, result], request);
  } catch (error) {
    report(error);
    void reply(call, [false, error instanceof Error || typeof error !== 'object' ? error : new Error(describe(error))]);
  }
  if (--unanswered === 0) releaseUnreturned();
  if (streaming) {
    host.objectStreams(1);
    await streaming;
    host.objectStreams(-1);
  }
  if (body && !(body.stream && isUnusable(body.stream))) body.cancel();
  if (!isObject) finish();
}

/** Adds the header that says who calls. */
function signed(request: Request, caller: string): Request {
  removeHeader(listIn(request), 'wasmatrix-caller');
  listIn(request).push('wasmatrix-caller', caller);
  return request;
}

function reply(call: number, value: ReplyValue, request?: Request): Promise<void> | undefined {
  if (value[1] === undefined || isLiteral(value[1])) {
    host.objectReply(call, asLiterals(value[1] === undefined ? [value[0]] : value));
    return undefined;
  }
  const out = new Outgoing(value);
  const { webSocket } = out;
  if (webSocket && !(request && asksForSocket(request))) {
    throw new TypeError('only fetch can return a WebSocket, and only for a request with the header "Upgrade: websocket"');
  }
  const link = webSocket && linkOf(webSocket);
  const streaming = out.startStream();
  host.objectReply(call, out.text, webSocket && !link ? returnSocket(webSocket) : undefined, link);
  return streaming;
}

const reserved = new Set('constructor connect dup alarm webSocketMessage webSocketClose webSocketError'.split(' '));

function invoke(value: CallValue, caller: string): unknown {
  const method = value[0];
  const args = value[1];
  if (reserved.has(method)) throw new TypeError(`'${method}' is a reserved method and cannot be called over RPC.`);
  if (object) return invokeMember(object, method, args);
  const name = value[2] ?? 'default';
  const exported = app.exports[name] as Target | TargetClass | undefined;
  const ctx = Object.assign(new ExecutionContext(), { props: value[3] ?? {}, caller });
  if (typeof exported === 'function' && exported.prototype instanceof WorkerEntrypoint) {
    return invokeMember(new exported(ctx, env), method, args);
  }
  if (typeof exported !== 'object') throw new TypeError(`the Worker exports no entrypoint "${name}"`);
  if (typeof exported[method] !== 'function' || method in Object.prototype || args?.length !== 1) throw unknownMethod(method);
  return exported[method](args[0], env, ctx);
}

/** Callers reach only what the class declares, so the fields of an instance stay private. */
function invokeMember(target: Target, name: string, args: unknown[] | null): unknown {
  if (!(name in target) || name in Object.prototype || (name !== 'fetch' && Object.hasOwn(target, name)))
    throw unknownMethod(name);
  const member = target[name];
  if (args === null) return member;
  if (typeof member !== 'function') throw new TypeError(`"${name}" is not a function.`);
  return member.apply(target, args);
}
