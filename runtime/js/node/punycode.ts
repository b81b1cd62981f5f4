// node:punycode, which node-fetch 2 loads.

import { host } from '../core/host';
import { lacks } from './lacking';

declare module '../core/host' {
  interface Host {
    nodePunycode(domain: string, toASCII: boolean): string;
  }
}

export default {
  ...lacks('punycode', 'encode'),
  toASCII: (domain: string): string => host.nodePunycode(domain, true),
  toUnicode: (domain: string): string => host.nodePunycode(domain, false),
  decode: (label: string): string => host.nodePunycode(`xn--${label}`, false),
  ucs2: {
    decode: (text: string): number[] => Array.from(text, (character) => character.codePointAt(0)!),
    encode: (points: number[]): string => String.fromCodePoint(...points),
  },
};
