// util.parseArgs.

import { invalidType, nodeError } from '../node/errors';
import process from '../node/process';

type Options = Record<string, { type: string; short?: string; multiple?: boolean; default?: unknown } | undefined>;

interface Config {
  args?: string[];
  options?: Options;
  strict?: boolean;
  allowPositionals?: boolean;
  allowNegative?: boolean;
  tokens?: boolean;
}

type Option = { kind: 'option'; name: string; rawName: string; index: number; value?: string; inlineValue?: boolean };
type Token = Option | { kind: 'positional' | 'option-terminator'; index: number; value?: string };

function* tokenize(args: string[], options: Options): Generator<Token> {
  let index = 0;
  const takesValue = (name: string): boolean => options[name]?.type === 'string';
  const option = (name: string, rawName: string, inline?: string): Option => {
    const start = index;
    const value = inline ?? (takesValue(name) ? args[++index] : undefined);
    const inlineValue = value === undefined ? undefined : inline !== undefined;
    return { kind: 'option', name, rawName, index: start, value, inlineValue };
  };
  for (let ended = false; index < args.length; index++) {
    const word = args[index];
    if (ended || !/^-./s.test(word)) {
      yield { kind: 'positional', index, value: word };
    } else if (word === '--') {
      ended = true;
      yield { kind: 'option-terminator', index };
    } else if (word[1] === '-') {
      const [, name, inline] = /^--(.[^=]*)(?:=(.*))?/s.exec(word)!;
      yield option(name, `--${name}`, inline);
    } else {
      for (let at = 1; at < word.length; at++) {
        const name = Object.keys(options).find((long) => options[long]!.short === word[at]) ?? word[at];
        yield option(name, `-${word[at]}`, (takesValue(name) && word.slice(at + 1)) || undefined);
        if (takesValue(name)) break;
      }
    }
  }
}

const mistake = (code: string, message: string): Error => nodeError(TypeError, `ERR_PARSE_ARGS_${code}`, message);

function check({ name, rawName, value, inlineValue }: Option, type: string | undefined, negated: boolean): void {
  if (!type || (negated && type !== 'boolean')) throw mistake('UNKNOWN_OPTION', `Unknown option '${rawName}'`);
  if (type === 'boolean' && value !== undefined) throw mistake('INVALID_OPTION_VALUE', `Option '${rawName}' takes no value`);
  if (type === 'string' && (value === undefined || (!inlineValue && /^-./s.test(value))))
    throw mistake('INVALID_OPTION_VALUE', `Option '${rawName}' needs a value: use --${name}=VALUE`);
}

export function parseArgs(config: Config = {}): object {
  const { args = process.argv.slice(2), strict = true, allowPositionals = !strict, allowNegative = false } = config;
  const options: Options = Object.assign(Object.create(null), config.options);
  for (const [name, option] of Object.entries(options)) {
    const type = option?.type;
    if (type !== 'string' && type !== 'boolean') throw invalidType(`options.${name}.type`, 'one of string or boolean', type);
  }
  const tokens = [...tokenize(args, options)];
  const values: Record<string, unknown> = Object.create(null);
  const positionals: string[] = [];
  for (const token of tokens) {
    if (token.kind === 'positional') {
      if (!allowPositionals) throw mistake('UNEXPECTED_POSITIONAL', `Unexpected argument '${token.value}'`);
      positionals.push(token.value!);
    } else if (token.kind === 'option') {
      const negated = allowNegative && token.value === undefined && token.name.startsWith('no-');
      if (negated) token.name = token.name.slice('no-'.length);
      const { name, value = !negated } = token;
      if (strict) check(token, options[name]?.type, negated);
      if (name !== '__proto__') values[name] = options[name]?.multiple ? [values[name] ?? [], value].flat() : value;
    }
  }
  for (const [name, option] of Object.entries(options)) if (option!.default !== undefined) values[name] ??= option!.default;
  return { values, positionals, ...(config.tokens && { tokens }) };
}
