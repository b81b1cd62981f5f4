// The local time of a process. The engine knows only UTC, so the first other zone replaces the local
// methods of Date. A "wall" time is the time whose fields in UTC are those of the local clock.

import type { Callback } from '../core/context';
import { host } from '../core/host';
import { describe, local } from './service';

const EngineDate = Date;
const { parse: parseInUTC, UTC } = Date;
const { getTime, setTime, toDateString, toTimeString } = Date.prototype;
const [minute, day] = [60_000, 86_400_000];

/** A DateTimeFormat for the zone's name. It is empty while Date is unchanged. */
let format = '';
/** Apps read several fields of one date in a row. */
let [lastTime, lastOffset] = [Number.NaN, 0];

/** Follows a value of the variable TZ. */
export function setLocalZone(variable = ''): void {
  local.zone = zoneOf(variable);
  if (!format && !local.zone) return;
  if (!format) replaceDate();
  format = describe('DateTimeFormat', undefined, { timeZoneName: 'long' });
  lastTime = Number.NaN;
}

/** Returns undefined for UTC. */
function zoneOf(variable: string): string | undefined {
  if (variable === '' || variable === 'UTC') return undefined;
  // A rule of POSIX, such as CST-8, counts westward.
  const [, sign, hours, minutes = ''] = /^[A-Z]{3,}([+-]?)(\d\d?)(:\d\d)?$/.exec(variable) ?? [];
  const timeZone = hours
    ? `${sign === '-' ? '+' : '-'}${hours.padStart(2, '0')}${minutes}`
    : variable.replace(/^:?(.*\/zoneinfo\/)?/, '');
  try {
    return host.intlResolve(describe('DateTimeFormat', undefined, { timeZone })).timeZone === 'UTC' ? undefined : timeZone;
  } catch (error) {
    host.print(2, `the local time is UTC, because of TZ: ${(error as Error).message}`);
    return undefined;
  }
}

function offsetAt(time: number): number {
  if (Number.isNaN(time)) return time;
  if (time !== lastTime) {
    lastOffset = host.intlOffset(format, time);
    lastTime = time;
  }
  return lastOffset;
}

function toWall(date: Date): Date {
  const time = getTime.call(date);
  return new EngineDate(time + offsetAt(time));
}

/** A time that the clock skips or repeats has the offset from before the change. */
function fromWall(wall: number): number {
  const before = offsetAt(wall - day);
  const after = offsetAt(wall - before);
  return wall - (offsetAt(wall - after) === after ? after : before);
}

const onlyDate = /^(\d{4}|[+-]\d{6})(-\d\d){0,2}$/;
const namesZone = /(?<![a-z])(z|utc?|gmt|[ecmp][sd]t|[wce]es?t)(?![a-z])|:[\d.]+(\s*[ap]m|.*\s)?[+-]\d/i;

function parse(given: unknown): number {
  const text = `${given}`;
  const time = parseInUTC(text);
  if (Number.isNaN(time) || onlyDate.test(text)) return time;
  const start = text.slice(0, 128); // the engine reads no more
  return namesZone.test(start.replace(/\(.*?\)/g, '')) ? time : fromWall(time);
}

/** Returns the arguments for the engine's constructor. */
function inUTC(args: unknown[]): unknown[] {
  if (args.length > 1) return [fromWall(UTC(...(args as [number])))];
  if (args.length === 0 || args[0] instanceof EngineDate) return args;
  const value = primitiveOf(args[0]);
  return [typeof value === 'string' ? parse(value) : value];
}

function primitiveOf(value: unknown): unknown {
  if (Object(value) !== value) return value;
  const own = Reflect.get(value as object, Symbol.toPrimitive);
  return own ? own.call(value, 'default') : EngineDate.prototype[Symbol.toPrimitive].call(value, 'number');
}

function timeText(date: Date): string {
  const time = getTime.call(date);
  const offset = offsetAt(time);
  const digits = toTimeString
    .call(new EngineDate(Math.abs(offset)))
    .slice(0, 5)
    .replace(':', '');
  const name = host.intlParts(format, time).find((part) => part.type === 'timeZoneName')?.value;
  return `${toTimeString.call(toWall(date)).slice(0, 8)} GMT${offset < 0 ? '-' : '+'}${digits} (${name})`;
}

function replaceMethod(name: string, body: (date: Date, original: Callback, args: unknown[]) => unknown): void {
  const apply = (original: Callback, date: Date, args: unknown[]): unknown => body(date, original, args);
  Reflect.set(EngineDate.prototype, name, new Proxy(Reflect.get(EngineDate.prototype, name), { apply }));
}

function replaceDate(): void {
  const fields = ['Year', 'FullYear', 'Month', 'Date', 'Hours', 'Minutes', 'Seconds', 'Milliseconds'];
  for (const name of ['toDateString', 'getDay', ...fields.map((field) => `get${field}`)])
    replaceMethod(name, (date, get) => get.call(toWall(date)));
  for (const field of fields)
    replaceMethod(`set${field}`, (date, set, args) => setTime.call(date, fromWall(set.apply(toWall(date), args) as number)));
  replaceMethod('getTimezoneOffset', (date) => 0 - Math.trunc(offsetAt(getTime.call(date)) / minute));
  const isValid = (date: Date): boolean => !Number.isNaN(getTime.call(date));
  replaceMethod('toTimeString', (date) => (isValid(date) ? timeText(date) : 'Invalid Date'));
  replaceMethod('toString', (date) => (isValid(date) ? `${toDateString.call(toWall(date))} ${timeText(date)}` : 'Invalid Date'));
  EngineDate.parse = parse;
  globalThis.Date = EngineDate.prototype.constructor = new Proxy(EngineDate, {
    apply: () => `${new EngineDate()}`,
    construct: (type, args, subclass) => Reflect.construct(type, inUTC(args), subclass),
  });
}
