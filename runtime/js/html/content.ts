// What handlers get. As at Cloudflare, texts and values of attributes keep their entities.

import { matchesIn } from '../core/lastmatch';
import type { Callback } from '../core/context';
import { isResponse, Response } from '../http';
import { isReadableStream } from '../streams';

type Options = { html?: boolean };
/** Markup for the output. That of a stream has to be awaited. */
export type Markup = string | Promise<string>;

export function markupOf(content: unknown, options?: Options): Markup {
  const body = isReadableStream(content) ? new Response(content as never) : content;
  if (isResponse(body)) return body.text().then((text) => markupOf(text, options));
  return options?.html ? `${content}` : `${content}`.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

interface Attribute {
  name: string;
  value: string;
  raw: string;
}

const attributePattern = /([^\s/>][^\s/>=]*)(?:\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s>]*)))?/g;
const namespaces: Record<string, string | undefined> = {
  svg: 'http://www.w3.org/2000/svg',
  math: 'http://www.w3.org/1998/Math/MathML',
};
const voids = new Set('area base basefont bgsound br col embed hr img input keygen link meta param source track wbr'.split(' '));

/** A start tag as it has arrived. The one without a parent stands for the document. */
export class Tag {
  readonly place: number;
  readonly placeOfType: number;
  /** It is undefined for HTML. */
  readonly namespace: string | undefined;
  readonly isVoid: boolean;
  #attributes: Attribute[] | undefined;
  #counts: Map<string, number> | undefined;

  constructor(
    readonly raw = '',
    readonly name = '',
    readonly closesItself = false,
    readonly parent?: Tag,
  ) {
    this.place = parent ? parent.#count('') : 0;
    this.placeOfType = parent ? parent.#count(name) : 0;
    this.namespace = Object.hasOwn(namespaces, name)
      ? namespaces[name]
      : parent?.name === 'foreignobject'
        ? undefined
        : parent?.namespace;
    this.isVoid = this.namespace ? closesItself : voids.has(name);
  }

  #count(name: string): number {
    this.#counts ??= new Map();
    return this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1).get(name)!;
  }

  get attributes(): Attribute[] {
    this.#attributes ??= Array.from(matchesIn(this.raw.slice(this.name.length + 1), attributePattern), (m) => ({
      name: m[1],
      value: m[2] ?? m[3] ?? m[4] ?? '',
      raw: m[0],
    }));
    return this.#attributes;
  }

  attribute(name: string, among = this.attributes): Attribute | undefined {
    const wanted = `${name}`.toLowerCase();
    return among.find((one) => one.name.toLowerCase() === wanted);
  }
}

/** A token with what the handlers have put around it. */
export class Content {
  readonly _before: Markup[] = [];
  readonly _after: Markup[] = [];
  removed = false;

  constructor(public _markup: Markup) {}

  before(content: unknown, options?: Options): this {
    this._before.push(markupOf(content, options));
    return this;
  }

  after(content: unknown, options?: Options): this {
    this._after.unshift(markupOf(content, options));
    return this;
  }

  replace(content: unknown, options?: Options): this {
    [this._markup, this.removed] = [markupOf(content, options), true];
    return this;
  }

  remove(): this {
    return this.replace(this.removed && typeof this._markup === 'string' ? this._markup : '', { html: true });
  }

  _rewrite(markup: string): void {
    if (!this.removed) this._markup = markup;
  }
}

export class Text extends Content {
  constructor(
    readonly text: string,
    readonly lastInTextNode = text === '',
  ) {
    super(text);
  }
}

export class Comment extends Content {
  #text = (this._markup as string).replace(/^<(!--|[!/])?/, '').replace(/(--!?)?>$/, '');

  get text(): string {
    return this.#text;
  }

  set text(text: string) {
    if (/--!?>|^-?>/.test(text))
      throw new TypeError("Parser error: Comment text shouldn't contain comment closing sequence (`-->`).");
    this.#text = `${text}`;
    this._rewrite(`<!--${text}-->`);
  }
}

function checkName(name: string, form = /^[a-z][^\s/>]*$/i): string {
  if (!form.test(name)) throw new TypeError(`Parser error: ${JSON.stringify(name)} can't be the name of a tag or an attribute`);
  return `${name}`;
}

export class EndTag extends Content {
  #name = /[^\s</>]+/.exec(this._markup as string)![0];

  get name(): string {
    return this.#name.toLowerCase();
  }

  set name(name: string) {
    this.#name = checkName(name);
    this._rewrite(`</${name}>`);
  }
}

export class Element extends Content {
  _first: Markup[] = [];
  _last: Markup[] = [];
  _keepsContent = true;
  _newName: string | undefined;
  readonly _onEnd: Callback[] = [];
  readonly #tag: Tag;
  #changed: Attribute[] | undefined;

  constructor(tag: Tag) {
    super(tag.raw);
    this.#tag = tag;
  }

  get #attributes(): Attribute[] {
    return this.#changed ?? this.#tag.attributes;
  }

  #change(attributes: Attribute[]): this {
    const { raw, name, closesItself } = this.#tag;
    this.#changed = attributes;
    const parts = [this._newName ?? raw.slice(1, name.length + 1), ...attributes.map((one) => one.raw)];
    this._rewrite(`<${parts.join(' ')}${!closesItself ? '' : attributes.length > 0 ? ' /' : '/'}>`);
    return this;
  }

  get tagName(): string {
    return this._newName?.toLowerCase() ?? this.#tag.name;
  }

  set tagName(name: string) {
    this._newName = checkName(name);
    this.#change(this.#attributes);
  }

  get namespaceURI(): string {
    return this.#tag.namespace ?? 'http://www.w3.org/1999/xhtml';
  }

  get attributes(): Iterable<string[]> {
    return this.#attributes.map(({ name, value }) => [name.toLowerCase(), value]).values();
  }

  getAttribute(name: string): string | null {
    return this.#tag.attribute(name, this.#attributes)?.value ?? null;
  }

  hasAttribute(name: string): boolean {
    return this.getAttribute(name) !== null;
  }

  setAttribute(given: string, value: string): this {
    const all = this.#attributes;
    const old = this.#tag.attribute(checkName(given, /^[^\s/>=]+$/), all);
    const name = old?.name ?? `${given}`.toLowerCase();
    const next = { name, value: `${value}`, raw: `${name}="${`${value}`.replaceAll('"', '&quot;')}"` };
    return this.#change(old ? all.with(all.indexOf(old), next) : [...all, next]);
  }

  removeAttribute(name: string): this {
    return this.hasAttribute(name) ? this.#change(this.#attributes.filter((one) => !this.#tag.attribute(name, [one]))) : this;
  }

  prepend(content: unknown, options?: Options): this {
    this._first.unshift(markupOf(content, options));
    return this;
  }

  append(content: unknown, options?: Options): this {
    this._last.push(markupOf(content, options));
    return this;
  }

  setInnerContent(content: unknown, options?: Options): this {
    [this._first, this._last, this._keepsContent] = [[markupOf(content, options)], [], false];
    return this;
  }

  override replace(content: unknown, options?: Options): this {
    return super.replace(content, options).setInnerContent('');
  }

  removeAndKeepContent(): this {
    return this.removed ? this : super.replace('');
  }

  onEndTag(handler: Callback): void {
    if (this.#tag.isVoid) throw new TypeError('Parser error: No end tag.');
    this._onEnd.push(handler);
  }
}
