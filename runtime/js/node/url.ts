// URL, and the older functions of Node.js around it.

import { parseURL, URL, URLSearchParams } from '../url';
import { checkString, nodeError } from './errors';
import { resolve as resolvePath } from './path';
import { parse as parseQuery, type Query, stringify } from './querystring';

type Part = string | null;

/** The result of the legacy function parse. */
class Url {
  protocol: Part = null;
  slashes: boolean | null = null;
  auth: Part = null;
  host: Part = null;
  port: Part = null;
  hostname: Part = null;
  hash: Part = null;
  search: Part = null;
  query: Part | Query = null;
  pathname: Part = null;
  path: Part = null;
  href = '';

  format(): string {
    return format(this);
  }
}

const slashed = /^(?:https?|ftp|gopher|file|wss?):$/;
const percent = (character: string): string => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;

function parse(input: string | Url, withQuery = false, slashesBeginHost = false): Url {
  if (input instanceof Url) return input;
  checkString('url', input);
  const url = new Url();
  const [, before, after] = /^([^?#]*)(.*)$/s.exec(input.trim())!;
  let rest = before.replaceAll('\\', '/');
  url.protocol = /^[a-z0-9.+-]+:/i.exec(rest)?.[0].toLowerCase() ?? null;
  rest = rest.slice(url.protocol?.length);
  const isScript = url.protocol === 'javascript:';
  if (rest.startsWith('//') && !isScript && (url.protocol || slashesBeginHost)) [url.slashes, rest] = [true, rest.slice(2)];
  if (url.slashes || (url.protocol && !isScript && !slashed.test(url.protocol))) rest = readAuthority(url, rest);
  rest = isScript ? rest + after : (rest + after).replace(/[\t\n\r "'<>\\^`{|}]/g, percent);
  const [, path, search = null, hash = null] = /^([^?#]*)(\?[^#]*)?(#.*)?$/s.exec(rest)!;
  url.pathname = path || (url.hostname && slashed.test(url.protocol ?? '') ? '/' : null);
  url.query = withQuery ? parseQuery(search?.slice(1)) : (search?.slice(1) ?? null);
  Object.assign(url, { search, hash, path: (url.pathname ?? '') + (search ?? '') || null });
  url.href = format(url);
  return url;
}

/** Sets the user and the host of a URL, and returns the text after them. */
function readAuthority(url: Url, text: string): string {
  const [, auth, hostname, port, rest] = /^(?:([^/]*)@)?(\[[^\]/]*\]|[^/: "%';<>^`{|}]*)(?::(\d*))?(.*)$/s.exec(text)!;
  const ascii = /[^ -~]/.test(hostname) ? domainToASCII(hostname) : hostname.toLowerCase();
  url.auth = auth === undefined ? null : decodeURIComponent(auth);
  url.port = port || null;
  url.host = port ? `${ascii}:${port}` : ascii;
  url.hostname = ascii.replace(/^\[(.*)\]$/, '$1');
  return rest;
}

function format(
  url: string | URL | Partial<Url>,
  options: { auth?: boolean; search?: boolean; fragment?: boolean } = {},
): string {
  if (typeof url === 'string') return parse(url).href;
  if (url instanceof URL) {
    const copy = new URL(url.href);
    if (options.auth === false) copy.username = copy.password = '';
    if (options.search === false) copy.search = '';
    if (options.fragment === false) copy.hash = '';
    return copy.href;
  }
  const begun = (mark: string, part?: Part): string => (!part ? '' : part.startsWith(mark) ? part : mark + part);
  const protocol = url.protocol ? url.protocol.replace(/:?$/, ':') : '';
  const hostname = url.hostname?.includes(':') && url.hostname[0] !== '[' ? `[${url.hostname}]` : url.hostname;
  let host = url.host || (hostname ? hostname + (url.port ? `:${url.port}` : '') : '');
  if (host && url.auth) host = `${encodeURIComponent(url.auth).replaceAll('%3A', ':')}@${host}`;
  let path = (url.pathname ?? '').replace(/[#?]/g, percent);
  if (url.slashes || (slashed.test(protocol) && (host || protocol === 'file:'))) [host, path] = [`//${host}`, begun('/', path)];
  const search = begun('?', url.search || stringify(url.query)).replaceAll('#', '%23');
  return protocol + host + path + search + begun('#', url.hash);
}

function resolve(from: string, to: string): string {
  const origin = 'relative://host';
  const { href } = new URL(to, new URL(from, `${origin}/`).href);
  if (!href.startsWith(`${origin}/`)) return href.replace(/^relative:/, '');
  return href.slice(origin.length + (from[0] === '/' || to[0] === '/' ? 0 : 1));
}

function domainToASCII(domain: string): string {
  return parseURL(`http://${domain}`)?.hostname ?? '';
}

export function fileURLToPath(input: string | URL): string {
  if (!(input instanceof URL)) checkString('path', input);
  const { protocol, hostname, pathname } = new URL(`${input}`);
  if (protocol !== 'file:') throw nodeError(TypeError, 'ERR_INVALID_URL_SCHEME', 'The URL must be of scheme file');
  if (hostname !== '') throw nodeError(TypeError, 'ERR_INVALID_FILE_URL_HOST', 'File URL host must be "localhost" or empty');
  if (/%2f/i.test(pathname)) {
    throw nodeError(TypeError, 'ERR_INVALID_FILE_URL_PATH', 'File URL path must not include encoded / characters');
  }
  return decodeURIComponent(pathname);
}

function pathToFileURL(path: string): URL {
  const absolute = resolvePath(path).replace(/[%?#\\\t\n\r ]/g, percent);
  return new URL(`file://${absolute}${path.endsWith('/') && absolute !== '/' ? '/' : ''}`);
}

export function urlToHttpOptions({ protocol, hostname, port, pathname, search, hash, href, username, password }: URL): object {
  return {
    ...{ protocol, hostname: hostname.replace(/^\[(.*)\]$/, '$1'), hash, search, pathname, path: pathname + search, href },
    ...(port !== '' && { port: Number(port) }),
    ...((username || password) && { auth: decodeURIComponent(`${username}:${password}`) }),
  };
}

export default {
  URL,
  URLSearchParams,
  Url,
  parse,
  format,
  resolve,
  domainToASCII,
  fileURLToPath,
  pathToFileURL,
  urlToHttpOptions,
};
