// The selectors that can be decided when a start tag arrives.

import { splitAt, unrecorded } from '../core/lastmatch';
import type { Tag } from './content';

export type Matcher = (tag: Tag) => boolean;

const name = String.raw`(?:[\w\x80-\uffff-]|\\.)+`;
const sticky = (pattern: string): RegExp => new RegExp(pattern, 'iy');
const patterns = {
  named: sticky(String.raw`([#.]?)(${name})|\*`),
  attribute: sticky(
    String.raw`\[\s*(${name})\s*(?:([~^$*|]?=)\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|(${name}))\s*([is])?\s*)?\]`,
  ),
  place: sticky(String.raw`:(?:first-(child|of-type)|nth-(child|of-type)\(([^)]*)\))`),
  not: sticky(String.raw`:not\(\s*`),
  close: sticky(String.raw`\s*\)`),
  comma: sticky(String.raw`\s*,\s*`),
  combinator: sticky(String.raw`\s*(>)\s*|\s+(?=[^\s,)])`),
};

const operators: Record<string, (value: string, wanted: string) => boolean> = {
  '': () => true,
  '=': (value, wanted) => value === wanted,
  '|=': (value, wanted) => `${value}-`.startsWith(`${wanted}-`),
  '~=': (value, wanted) => wanted !== '' && splitAt(value, /\s+/).includes(wanted),
  '^=': (value, wanted) => wanted !== '' && value.startsWith(wanted),
  '$=': (value, wanted) => wanted !== '' && value.endsWith(wanted),
  '*=': (value, wanted) => wanted !== '' && value.includes(wanted),
};

const unescaped = (text: string): string => text.replace(/\\(.)/g, '$1');

function hasAttribute(key: string, operator: string, text: string, anyCase = false): Matcher {
  const [attribute, wanted] = [unescaped(key), unescaped(anyCase ? text.toLowerCase() : text)];
  return (tag) => {
    const value = tag.attribute(attribute)?.value;
    return value !== undefined && operators[operator](anyCase ? value.toLowerCase() : value, wanted);
  };
}

export function parseSelector(given: string): Matcher {
  const text = given.trim();
  let at = 0;

  function take(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = at;
    const match = unrecorded(() => pattern.exec(text));
    at += match?.[0].length ?? 0;
    return match;
  }

  function fail(): never {
    throw new TypeError(
      `Parser error: HTMLRewriter doesn't support the selector ${JSON.stringify(text)}, from character ${at + 1} on`,
    );
  }

  function hasPlace(kind: string, formula: string): Matcher {
    const plain = formula.replace(/\s/g, '').toLowerCase().replace('odd', '2n+1').replace('even', '2n');
    const [, factor = '0', offset = '0'] = /^(?=.)(?:([+-]?\d*)n)?([+-]?\d+)?$/.exec(plain) ?? fail();
    const step = Number(/\d/.test(factor) ? factor : `${factor}1`);
    return (tag) => {
      const distance = (kind.toLowerCase() === 'child' ? tag.place : tag.placeOfType) - Number(offset);
      return distance === 0 || (distance % step === 0 && distance / step > 0);
    };
  }

  function simple(): Matcher | undefined {
    let m = take(patterns.named);
    if (m?.[1]) return m[1] === '#' ? hasAttribute('id', '=', m[2]) : hasAttribute('class', '~=', m[2]);
    const wanted = m?.[2] && unescaped(m[2]).toLowerCase();
    if (m) return (tag) => !wanted || tag.name === wanted;
    m = take(patterns.attribute);
    if (m) return hasAttribute(m[1], m[2] ?? '', m[3] ?? m[4] ?? m[5] ?? '', m[6]?.toLowerCase() === 'i');
    m = take(patterns.place);
    if (m) return hasPlace(m[1] ?? m[2], m[3] ?? '1');
    if (!take(patterns.not)) return undefined;
    const inner = list();
    return take(patterns.close) ? (tag) => !inner(tag) : fail();
  }

  function compound(first = simple() ?? fail()): Matcher {
    const next = simple();
    return next ? compound((tag) => first(tag) && next(tag)) : first;
  }

  function complex(outer = compound()): Matcher {
    const combinator = take(patterns.combinator);
    if (!combinator) return outer;
    const inner = compound();
    return complex((tag) => {
      for (let above = inner(tag) ? tag.parent : undefined; above?.parent; above = combinator[1] ? undefined : above.parent) {
        if (outer(above)) return true;
      }
      return false;
    });
  }

  function list(): Matcher {
    const first = complex();
    const rest = take(patterns.comma) && list();
    return rest ? (tag) => first(tag) || rest(tag) : first;
  }

  const matcher = list();
  return at === text.length ? matcher : fail();
}
