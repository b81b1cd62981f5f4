// The headers of a message that has not been sent.

import { isToken } from '../http/mime';
import { checkString, invalidType, invalidValue, nodeError } from '../node/errors';
import { Stream } from '../node/stream_base';

export type Value = string | number | string[];
export type Field = [name: string, value: Value];

export function validateHeaderName(name: unknown, label = 'Header name'): void {
  if (typeof name !== 'string' || !isToken(name))
    throw nodeError(TypeError, 'ERR_INVALID_HTTP_TOKEN', `${label} must be a valid HTTP token ["${name}"]`);
}

export function checkCharacters(text: unknown, where: string): void {
  if (!/^[\t -~\x80-\xff]*$/.test(text as string))
    throw nodeError(TypeError, 'ERR_INVALID_CHAR', `Invalid character in ${where}`);
}

export function validateHeaderValue(name: string, value: unknown): void {
  if (value === undefined)
    throw nodeError(TypeError, 'ERR_HTTP_INVALID_HEADER_VALUE', `Invalid value "undefined" for header "${name}"`);
  checkCharacters(value, `header content ["${name}"]`);
}

/** Returns the fields of an object, of a list of pairs, or of alternating names and values. */
export function fieldsOf(given: object): Field[] {
  if (!Array.isArray(given)) return Object.entries(given);
  if (Array.isArray(given[0])) return given;
  if (given.length % 2 !== 0) throw invalidValue('headers', given);
  return Array.from({ length: given.length / 2 }, (_, n) => [given[2 * n], given[2 * n + 1]]);
}

export function checkUnsent(message: WithHeaders, action: string): void {
  if (message._header)
    throw nodeError(Error, 'ERR_HTTP_HEADERS_SENT', `Cannot ${action} headers after they are sent to the client`);
}

/** Returns the names in the option uniqueHeaders, in lower case. */
export function uniqueNames(given: unknown): string[] | undefined {
  return Array.isArray(given) ? given.map((name) => name.toLowerCase()) : undefined;
}

/** Returns the values of a header, one for each line. */
export function valuesOf(message: WithHeaders, name: string, value: Value): (string | number)[] {
  if (!Array.isArray(value)) return [value];
  const key = name.toLowerCase();
  return key === 'cookie' || message._uniqueHeaders?.includes(key) ? [value.join('; ')] : value;
}

/** The headers, by their names in lower case. */
export const fields = Symbol('fields');

export class WithHeaders extends Stream {
  declare [fields]: Record<string, Field>;
  /** The text of the head, once it can't change. */
  declare _header: string | null;
  declare sendDate: boolean;
  declare _uniqueHeaders?: string[];
  // A header that the app has removed gets no default.
  declare _removedConnection?: boolean;
  declare _removedContLen?: boolean;
  declare _removedTE?: boolean;

  get headersSent(): boolean {
    return Boolean(this._header);
  }

  setHeader(name: string, value: Value): this {
    checkUnsent(this, 'set');
    validateHeaderName(name);
    validateHeaderValue(name, value);
    this[fields][name.toLowerCase()] = [name, value];
    return this;
  }

  appendHeader(name: string, value: Value): this {
    checkUnsent(this, 'append');
    validateHeaderName(name);
    validateHeaderValue(name, value);
    const field = this[fields][name.toLowerCase()];
    if (!field) return this.setHeader(name, value);
    field[1] = [field[1], value].flat() as string[];
    return this;
  }

  setHeaders(headers: Map<string, Value>): this {
    checkUnsent(this, 'set');
    if (typeof headers?.get !== 'function') throw invalidType('headers', 'an instance of Headers or Map', headers);
    for (const name of headers.keys()) this.removeHeader(name);
    for (const [name, value] of headers) this.appendHeader(name, value);
    return this;
  }

  getHeader(name: string): Value | undefined {
    checkString('name', name);
    return this[fields][name.toLowerCase()]?.[1];
  }

  hasHeader(name: string): boolean {
    checkString('name', name);
    return name.toLowerCase() in this[fields];
  }

  removeHeader(name: string): void {
    checkString('name', name);
    checkUnsent(this, 'remove');
    const key = name.toLowerCase();
    if (key === 'date') this.sendDate = false;
    else if (key === 'connection') this._removedConnection = true;
    else if (key === 'content-length') this._removedContLen = true;
    else if (key === 'transfer-encoding') this._removedTE = true;
    delete this[fields][key];
  }

  getHeaders(): Record<string, Value> {
    const all = Object.create(null);
    for (const key in this[fields]) all[key] = this[fields][key][1];
    return all;
  }

  getHeaderNames(): string[] {
    return Object.keys(this[fields]);
  }

  getRawHeaderNames(): string[] {
    return Object.values(this[fields]).map(([name]) => name);
  }
}
