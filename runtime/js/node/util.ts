import { format, formatWithOptions, inspect } from '../console';
import { host } from '../core/host';
import { usvString } from '../core/idl';
import { TextDecoder, TextEncoder } from '../encoding';
import type { Callback } from '../core/context';
import { nextTick } from '../core/ticks';
import { isDeepEqual } from './equal';
import { checkFunction, checkString, invalidType, nodeError } from './errors';
import process from './process';
import types from './types';

const custom = Symbol.for('nodejs.util.promisify.custom');

function promisify(original: Callback & { [custom]?: Callback }): Callback {
  checkFunction('original', original);
  if (original[custom]) return original[custom];
  function promised(this: unknown, ...args: unknown[]): Promise<unknown> {
    return new Promise((resolve, reject) => {
      original.call(this, ...args, (error: unknown, value: unknown) => (error ? reject(error) : resolve(value)));
    });
  }
  const { prototype: _, ...properties } = Object.getOwnPropertyDescriptors(original);
  return Object.defineProperties(promised, { ...properties, [custom]: { value: promised, configurable: true } });
}

function callbackify(original: Callback): Callback {
  checkFunction('original', original);
  return function (this: unknown, ...args: unknown[]): void {
    const callback = args.pop() as Callback;
    checkFunction('last argument', callback);
    const falsy = (reason: unknown): Error =>
      Object.assign(nodeError(Error, 'ERR_FALSY_VALUE_REJECTION', 'Promise was rejected with falsy value'), { reason });
    (original.apply(this, args) as Promise<unknown>).then(
      (value) => nextTick(() => callback.call(this, null, value)),
      (error) => nextTick(() => callback.call(this, error || falsy(error))),
    );
  };
}

function inherits(child: { prototype: object }, parent: { prototype: object }): void {
  checkFunction('ctor', child);
  if (parent?.prototype === undefined) throw invalidType('superCtor', 'function', parent);
  Object.defineProperty(child, 'super_', { value: parent, writable: true, configurable: true });
  Object.setPrototypeOf(child.prototype, parent.prototype);
}

function deprecate(original: Callback, message: string): Callback {
  let warned = false;
  function deprecated(this: unknown, ...args: unknown[]): unknown {
    if (!warned) process.emitWarning(message, 'DeprecationWarning');
    warned = true;
    return new.target ? Reflect.construct(original, args, new.target) : original.apply(this, args);
  }
  if (original.prototype) deprecated.prototype = original.prototype;
  return Object.setPrototypeOf(deprecated, original);
}

function debuglog(section: string): Callback {
  const name = section.toUpperCase();
  const patterns = (process.env.NODE_DEBUG ?? '').toUpperCase().split(',');
  const enabled = patterns.some((pattern) => (pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : pattern === name));
  const log = (...args: unknown[]): void => {
    if (enabled) host.print(2, `${name} ${process.pid}: ${format(...args)}`);
  };
  return Object.assign(log, { enabled });
}

export default {
  format,
  formatWithOptions,
  inspect,
  types,
  TextDecoder,
  TextEncoder,
  promisify: Object.assign(promisify, { custom }),
  callbackify,
  inherits,
  deprecate,
  debuglog,
  debug: debuglog,
  isArray: Array.isArray,
  _extend: Object.assign,
  toUSVString: usvString,
  isDeepStrictEqual: (a: unknown, b: unknown): boolean => isDeepEqual(a, b, true),

  /** The output is no terminal, so text gets no colors. */
  styleText(_style: unknown, text: string): string {
    checkString('text', text);
    return text;
  },

  stripVTControlCharacters(text: string): string {
    checkString('str', text);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they begin and end the sequences
    return text.replace(/(?:\x1b\[|\x9b)[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)/g, '');
  },
};
