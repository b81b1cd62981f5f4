import { unrecorded } from '../core/lastmatch';
import { dictionary, usvString } from '../core/idl';
import type { Component } from './component';
import {
  compileAs,
  componentsOf,
  defaultPorts,
  type Init,
  matchesSpecialScheme,
  type Name,
  names,
  resolve,
  toInit,
} from './init';
import { split } from './split';
import { parseURL, URL } from './url';

type Input = string | URL | Init | null | undefined;

interface Options {
  ignoreCase?: boolean;
}

interface Match {
  input: string;
  groups: Record<string, string | undefined>;
}

type Result = Record<Name, Match> & { inputs: (string | Init)[] };

function isInit(input: unknown): input is Init | null | undefined {
  return input === undefined || input === null || (Object(input) === input && !(input instanceof URL));
}

export class URLPattern {
  readonly #components: Record<Name, Component>;

  constructor(input: Input = {}, second: string | URL | Options | undefined = undefined, third: Options = {}) {
    const hasBase = arguments.length > 2 || !isInit(second);
    const ignoreCase = !!dictionary('the options of URLPattern', hasBase ? third : (second as Options | undefined)).ignoreCase;
    const given = isInit(input) ? toInit(input) : split(usvString(input));
    if (hasBase) {
      if (isInit(input)) throw new TypeError('an object takes the base URL as its property baseURL, not as an argument');
      given.baseURL = usvString(second);
    } else if (!isInit(input) && given.protocol === undefined) {
      throw new TypeError(`the pattern ${JSON.stringify(input)} has no protocol: add a base URL, or write { pathname: … }`);
    }
    const init = resolve(given, 'pattern');
    const { username = '*', password = '*', hostname = '*', port = '*', pathname = '*', search = '*', hash = '*' } = init;
    const protocol = compileAs('protocol', init.protocol ?? '*');
    this.#components = {
      protocol,
      username: compileAs('username', username),
      password: compileAs('password', password),
      hostname: compileAs(/^(\[.|[\\{]\[)/s.test(hostname) ? 'ipv6' : 'hostname', hostname),
      port: compileAs('port', port === defaultPorts.get(init.protocol ?? '') ? '' : port),
      pathname: compileAs(matchesSpecialScheme(protocol) ? 'pathname' : 'opaque', pathname, ignoreCase),
      search: compileAs('search', search, ignoreCase),
      hash: compileAs('hash', hash, ignoreCase),
    };
  }

  static {
    for (const name of names) {
      Object.defineProperty(URLPattern.prototype, name, {
        configurable: true,
        get(this: URLPattern): string {
          return this.#components[name].pattern;
        },
      });
    }
  }

  get hasRegExpGroups(): boolean {
    return names.some((name) => this.#components[name].hasRegExpGroups);
  }

  test(input: Input = {}, base: string | undefined = undefined): boolean {
    const values = valuesOf(inputsOf(input, base));
    return values !== undefined && this.#matches(values);
  }

  exec(input: Input = {}, base: string | undefined = undefined): Result | null {
    const inputs = inputsOf(input, base);
    const values = valuesOf(inputs);
    if (!values || !this.#matches(values)) return null;
    const result = { inputs: inputs as Result['inputs'] } as Result;
    for (const name of names) {
      const { expression, names: groups } = this.#components[name];
      const text = values[name] ?? '';
      const found = (expression && unrecorded(() => expression.exec(text))) ?? [text, text];
      result[name] = { input: text, groups: Object.fromEntries(groups.map((group, i) => [group, found[i + 1]])) };
    }
    return result;
  }

  #matches(values: Init): boolean {
    return unrecorded(() => names.every((name) => this.#components[name].expression?.test(values[name] ?? '') ?? true));
  }
}

type Inputs = [Init] | [string] | [string, string];

function inputsOf(input: Input, base: string | undefined): Inputs {
  if (!isInit(input)) return base === undefined ? [usvString(input)] : [usvString(input), usvString(base)];
  if (base !== undefined) throw new TypeError('an object takes the base URL as its property baseURL, not as an argument');
  return [toInit(input)];
}

/** A router tries many patterns with the same URL. */
let last: { input: string; base?: string; values?: Init } | undefined;

/** Returns the components of a URL, or undefined if it is invalid. */
function valuesOf([input, base]: Inputs): Init | undefined {
  if (typeof input === 'string') {
    if (last?.input !== input || last.base !== base) {
      const url = parseURL(input, base);
      last = { input, base, values: url ? componentsOf(url) : undefined };
    }
    return last.values;
  }
  try {
    return resolve(input, 'url');
  } catch (error) {
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}
