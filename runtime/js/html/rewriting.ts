// One document on its way through the handlers.

import { matchesIn } from '../core/lastmatch';
import type { Callback } from '../core/context';
import { host } from '../core/host';
import { Comment, type Content, Element, EndTag, type Markup, markupOf, Tag, Text } from './content';
import type { Matcher } from './selector';

type Token = [kind: 'Text' | 'StartTag' | 'SelfClosingTag' | 'EndTag' | 'Comment' | 'Doctype', raw: string, name: string];

declare module '../core/host' {
  interface Host {
    htmlTokens(text: string, last: boolean): Token[];
  }
}

export type Handlers = Partial<Record<'element' | 'text' | 'comments' | 'doctype' | 'end', Callback>>;

/** Those for the whole document have no selector. */
export interface Rule {
  matches?: Matcher;
  handlers: Handlers;
}

/** An element whose end tag has not arrived. */
interface Open {
  tag: Tag;
  /** The rules that get its texts and comments. */
  rules: Rule[];
  element?: Element;
  /** Its content stays out of the output. */
  hidden: boolean;
}

/** Work that yields what handlers return, so that only their promises are awaited. */
type Steps = Generator<unknown, void>;

export class Rewriting {
  readonly #rules: Rule[];
  readonly #open: Open[];
  readonly #output: Markup[] = [];
  #input = '';
  /** The length from which the input is split again. */
  #retryAt = 0;
  #inText = false;

  constructor(rules: Rule[]) {
    this.#rules = rules;
    this.#open = [{ tag: new Tag(), rules: rules.filter((rule) => !rule.matches), hidden: false }];
  }

  /** Returns the output for more text. */
  async feed(text: string, last: boolean): Promise<string> {
    this.#input += text;
    if (!last && this.#input.length < this.#retryAt) return '';
    for (const result of this.#read(last)) if (Object(result).then) await result;
    this.#retryAt = this.#input.length > 256 << 10 ? 2 * this.#input.length : 0; // a huge token must not take quadratic time
    const output = this.#output.splice(0);
    return (output.some((one) => typeof one !== 'string') ? await Promise.all(output) : output).join('');
  }

  get #current(): Open {
    return this.#open[this.#open.length - 1];
  }

  #write(...markup: Markup[]): void {
    if (!this.#current.hidden) this.#output.push(...markup);
  }

  *#read(last: boolean): Steps {
    let used = 0;
    for (const [kind, raw, name] of host.htmlTokens(this.#input, last)) {
      used += raw.length;
      if (this.#inText && kind !== 'Text') yield* this.#offer('text', new Text(''));
      this.#inText = kind === 'Text' && this.#current.rules.some((rule) => rule.handlers.text);
      if (this.#inText) yield* this.#offer('text', new Text(raw));
      else if (kind === 'Text') this.#write(raw);
      else if (kind === 'Comment') yield* this.#offer('comments', new Comment(raw));
      else if (kind === 'Doctype') yield* this.#doctype(raw);
      else if (kind === 'EndTag') yield* this.#end(raw, name);
      else yield* this.#start(new Tag(raw, name, kind === 'SelfClosingTag', this.#current.tag));
    }
    this.#input = this.#input.slice(used);
    if (!last) return;
    if (this.#inText) yield* this.#offer('text', new Text(''));
    this.#write(this.#input);
    const end = {
      append: (content: unknown, options?: object): object => {
        this.#output.push(markupOf(content, options));
        return end;
      },
    };
    for (const { handlers } of this.#open[0].rules) yield handlers.end?.(end);
  }

  *#offer(kind: 'text' | 'comments', content: Content): Steps {
    for (const { handlers } of this.#current.rules) yield handlers[kind]?.(content);
    this.#write(...content._before, content._markup, ...content._after);
  }

  *#doctype(raw: string): Steps {
    const [, name, kind = ''] = /^<!doctype\s*([^\s>]+)?\s*(public|system)?/i.exec(raw)!;
    const ids = Array.from(matchesIn(raw, /"([^"]*)"|'([^']*)'/g), (m) => m[1] ?? m[2]);
    const [publicId = null, systemId = null] = kind.toLowerCase() === 'system' ? [null, ...ids] : ids;
    for (const { handlers } of this.#open[0].rules)
      yield handlers.doctype?.({ name: name?.toLowerCase() ?? null, publicId, systemId });
    this.#write(raw);
  }

  *#start(tag: Tag): Steps {
    const { rules: outer, hidden } = this.#current;
    const matching = this.#rules.filter((rule) => rule.matches?.(tag));
    if (matching.length === 0) {
      this.#write(tag.raw);
      if (!tag.isVoid) this.#open.push({ tag, rules: outer, hidden });
      return;
    }
    const element = new Element(tag);
    for (const { handlers } of matching) yield handlers.element?.(element);
    this.#write(...element._before, element._markup, ...(tag.isVoid ? element._after : element._first));
    const rules = this.#rules.filter((rule) => outer.includes(rule) || matching.includes(rule));
    if (!tag.isVoid) this.#open.push({ tag, rules, element, hidden: hidden || !element._keepsContent });
  }

  /** An end tag also closes the elements within its own. */
  *#end(raw: string, name: string): Steps {
    const at = this.#open.findLastIndex(({ tag }) => tag.name === name);
    if (at <= 0) this.#write(raw);
    while (at > 0 && this.#open.length > at) {
      const { element } = this.#open.pop()!;
      const isOwn = this.#open.length === at;
      if (!element) {
        if (isOwn) this.#write(raw);
        continue;
      }
      const end = new EndTag(raw);
      if (element._newName) end.name = element._newName;
      if (element.removed || !isOwn) end.remove();
      for (const handler of element._onEnd) yield handler.call(element, end);
      this.#write(...element._last, ...end._before, end._markup, ...end._after, ...element._after);
    }
  }
}
