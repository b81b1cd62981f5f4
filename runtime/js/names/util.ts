// The further exports of node:util.

import { matchesIn } from '../core/lastmatch';
import { console, format } from '../console';
import type { AbortSignal } from '../events';
import { Buffer } from '../node/buffer';
import { checkInteger, checkString } from '../node/errors';
import { listen } from '../node/events';
import types from '../node/types';
import { parseArgs } from './arguments';
import { MIMEParams, MIMEType } from './mime';

declare function require(path: './constants'): typeof import('./constants');

function parseEnv(text: string): object {
  checkString('content', text);
  const assignment = /^[ \t]*(?:export )?([^\s#=]+)[ \t]*=[ \t]*(?:(["'`])(.*?)\2|([^#\n]*))/gms;
  return Object.fromEntries(
    Array.from(matchesIn(text.replaceAll('\r', ''), assignment), ([, name, quote, quoted, bare]) => [
      name,
      quote === '"' ? quoted.replaceAll('\\n', '\n') : (quoted ?? bare.trim()),
    ]),
  );
}

function getSystemErrorName(number: number): string {
  checkInteger('err', number, Number.MIN_SAFE_INTEGER, -1);
  const { errno } = require('./constants').os;
  return Object.keys(errno).find((name) => errno[name] === -number) ?? `Unknown system error ${number}`;
}

function log(...args: unknown[]): void {
  const [, month, day, , time] = new Date().toString().split(' ');
  console.log(`${Number(day)} ${month} ${time} - ${format(...args)}`);
}

/** Node.js 23 has removed these, but older packages call them. */
const tests: Record<string, (value: unknown) => boolean> = {
  isBoolean: (value) => typeof value === 'boolean',
  isBuffer: Buffer.isBuffer,
  isDate: types.isDate,
  isError: (value) => value instanceof Error || types.isNativeError(value),
  isFunction: (value) => typeof value === 'function',
  isNull: (value) => value === null,
  isNullOrUndefined: (value) => value === null || value === undefined,
  isNumber: (value) => typeof value === 'number',
  isObject: (value) => typeof value === 'object' && value !== null,
  isPrimitive: (value) => Object(value) !== value,
  isRegExp: types.isRegExp,
  isString: (value) => typeof value === 'string',
  isSymbol: (value) => typeof value === 'symbol',
  isUndefined: (value) => value === undefined,
};

export default {
  ...tests,
  MIMEParams,
  MIMEType,
  aborted: (signal: AbortSignal) =>
    new Promise<void>((resolve) => (signal.aborted ? resolve() : listen(signal, 'abort', resolve))),
  getSystemErrorName,
  log,
  parseArgs,
  parseEnv,
};
