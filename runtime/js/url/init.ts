// The components of a URL or of a pattern, and their normal forms.

import { unrecorded } from '../core/lastmatch';
import { usvString } from '../core/idl';
import { type Component, compile, escapePattern } from './component';
import { host, type Part } from './host';
import { parseURL, URL } from './url';

export const names = ['protocol', 'username', 'password', 'hostname', 'port', 'pathname', 'search', 'hash'] as const;
export type Name = (typeof names)[number];
export type Init = Partial<Record<Name | 'baseURL', string>>;

export const defaultPorts = new Map([
  ['https', '443'],
  ['http', '80'],
  ['wss', '443'],
  ['ws', '80'],
  ['ftp', '21'],
  ['file', ''],
]);

/** Converts an argument that is an object. */
export function toInit(value: Init | null | undefined): Init {
  const init: Init = {};
  for (const name of ['baseURL', ...names] as const) {
    const given = value?.[name];
    if (given !== undefined) init[name] = usvString(given);
  }
  return init;
}

export function componentsOf(url: URL): Record<Name, string> {
  const { protocol, username, password, hostname, port, pathname, search, hash } = url;
  return {
    protocol: protocol.slice(0, -1),
    username,
    password,
    hostname,
    port,
    pathname,
    search: search.slice(1),
    hash: hash.slice(1),
  };
}

function changed(part: Part, value: string, protocol = 'https'): URL {
  const href = host.urlSet(`${protocol}://dummy.invalid/`, part, value);
  if (href === false) throw new TypeError(`${JSON.stringify(value)} is no valid ${part}`);
  return new URL(href);
}

/** Each returns the normal form of a text that is not empty, or throws a TypeError. */
const encoders = {
  protocol: (text: string) => new URL(`${text}://dummy.invalid/`).protocol.slice(0, -1),
  username: (text: string) => changed('username', text).username,
  password: (text: string) => changed('password', text).password,
  hostname: (text: string) => changed('hostname', text).hostname,
  ipv6(text: string): string {
    if (/[^\da-f[\]:]/i.test(text)) throw new TypeError(`${JSON.stringify(text)} is no part of an IPv6 address`);
    return text.toLowerCase();
  },
  port: (text: string, protocol = '') => changed('port', text, protocol !== 'file' && protocol ? protocol : 'dummy').port,
  // The dashes keep the parser from adding a slash, resolving dots, or dropping spaces.
  pathname: (text: string) =>
    text[0] === '/' ? changed('pathname', text).pathname : changed('pathname', `/-${text}`).pathname.slice(2),
  opaque: (text: string) => new URL(`dummy:-${text.replace(/[?#].*/s, '')}-`).pathname.slice(1, -1),
  search: (text: string) => changed('search', `?${text}`).search.slice(1),
  hash: (text: string) => changed('hash', `#${text}`).hash.slice(1),
};

type Encoding = keyof typeof encoders;

function encode(encoding: Encoding, text: string, protocol?: string): string {
  return text === '' ? '' : encoders[encoding](text, protocol);
}

export function compileAs(encoding: Encoding, pattern: string, ignoreCase = false): Component {
  const prefix = encoding === 'pathname' ? '/' : '';
  const delimiter = encoding === 'hostname' || encoding === 'ipv6' ? '.' : prefix;
  return compile(pattern, { delimiter, prefix, ignoreCase, encode: (text) => encode(encoding, text) });
}

export function matchesSpecialScheme({ expression }: Component): boolean {
  return !expression || [...defaultPorts.keys()].some((scheme) => unrecorded(() => expression.test(scheme)));
}

/** Adds what the base URL contributes. The components of a URL also get their normal form. */
export function resolve(init: Init, kind: 'pattern' | 'url'): Init {
  const result: Init = {};
  const literal = kind === 'pattern' ? escapePattern : (text: string) => text;
  let { pathname } = init;
  if (init.baseURL !== undefined) {
    const url = parseURL(init.baseURL);
    if (!url) throw new TypeError('the base URL is invalid');
    const base = componentsOf(url);
    // The base has a say only until the first component that is given.
    for (const chain of inheritance[kind]) {
      for (const name of chain) {
        if (init[name] !== undefined) break;
        result[name] = literal(base[name]);
      }
    }
    const absolute = kind === 'pattern' ? /^[\\{]?\// : /^\//;
    if (pathname !== undefined && !absolute.test(pathname) && base.pathname.startsWith('/')) {
      pathname = literal(base.pathname.slice(0, base.pathname.lastIndexOf('/') + 1)) + pathname;
    }
  }
  const protocol = init.protocol?.replace(/:$/, '');
  const given = { ...init, protocol, pathname, search: init.search?.replace(/^\?/, ''), hash: init.hash?.replace(/^#/, '') };
  for (const name of names) {
    const value = given[name];
    if (value === undefined) continue;
    const opaque = name === 'pathname' && result.protocol && !defaultPorts.has(result.protocol);
    result[name] = kind === 'pattern' ? value : encode(opaque ? 'opaque' : name, value, result.protocol);
  }
  return result;
}

const places: Name[] = ['protocol', 'hostname', 'port', 'pathname', 'search', 'hash'];
const inheritance: Record<'pattern' | 'url', Name[][]> = {
  pattern: [places],
  url: [places, ['protocol', 'hostname', 'port', 'username', 'password']],
};
