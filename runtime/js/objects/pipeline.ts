// Lets a caller await a property of a result that has not arrived: await stub.user().name. Results
// are plain data, so the caller gets the whole result, and reads the property itself.

import type { Callback } from '../core/context';

type Read = () => Promise<unknown>;

export function unknownMethod(name: string): TypeError {
  return new TypeError(`The RPC receiver does not implement the method "${name}".`);
}

/** Reports whether a key belongs to the language, and not to the callee. */
function isLocal(key: string | symbol): boolean {
  return typeof key === 'symbol' || key in Object.prototype || key === 'toJSON';
}

/** Returns a member of the callee, which can be called or awaited, and has members itself. */
export function remoteMember(invoke: Callback, read: Read): unknown {
  return new Proxy(invoke, {
    get(target, key): unknown {
      if (key === 'then' || key === 'catch' || key === 'finally') return (...settlers: []) => read()[key as 'then'](...settlers);
      if (isLocal(key) || key === 'call' || key === 'apply' || key === 'bind') return Reflect.get(target, key);
      return propertyOf(read, key as string);
    },
  });
}

function propertyOf(readOwner: Read, name: string): unknown {
  const read = async (): Promise<unknown> => {
    const owner = await readOwner();
    if (typeof owner !== 'object' || owner === null || !Object.hasOwn(owner, name)) throw unknownMethod(name);
    return Reflect.get(owner, name);
  };
  const invoke = async (): Promise<never> => {
    await read();
    throw new TypeError(`"${name}" is not a function.`);
  };
  return remoteMember(() => pipelined(invoke()), read);
}

/** The members of promises come before the proxy, so that a plain await doesn't reach it. */
const resultPrototype = Object.create(
  new Proxy(Object.create(Promise.prototype), {
    get: (none, key, result): unknown =>
      isLocal(key) ? Reflect.get(none, key, result) : propertyOf(() => result, key as string),
  }),
  Object.getOwnPropertyDescriptors(Promise.prototype as object),
);

/** Gives a promise the properties of its value. */
export function pipelined(result: Promise<unknown>): Promise<unknown> {
  return Object.setPrototypeOf(result, resultPrototype);
}
