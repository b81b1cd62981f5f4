// What the text of a statement says. The voters can't describe one without running it.

import { bytesOf } from '../core/idl';
import { matchesIn } from '../core/lastmatch';
import { TextDecoder, TextEncoder } from '../encoding';

const token = /--.*|\/\*[\s\S]*?(?:\*\/|$)|'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|\?\d*|[:@$]?[\w$\x80-\uffff]+|[();=]/g;
const verbs = ['SELECT', 'VALUES', 'INSERT', 'REPLACE', 'UPDATE', 'DELETE'];
const otherVerbs =
  /^(ALTER|ANALYZE|ATTACH|BEGIN|COMMIT|CREATE|DETACH|DROP|END|EXPLAIN|PRAGMA|REINDEX|RELEASE|ROLLBACK|SAVEPOINT|VACUUM|)$/;
/** The pragmas that answer when they are set. */
const answering = /^(JOURNAL_MODE|BUSY_TIMEOUT|LOCKING_MODE|MMAP_SIZE|WAL_AUTOCHECKPOINT|JOURNAL_SIZE_LIMIT|SECURE_DELETE)$/;
const mostParameters = 32766;

export class Query {
  /** The first statement. */
  readonly text: string;
  readonly hasMore: boolean;
  /** The names by their numbers, with their prefixes. That of a question mark is empty. */
  readonly parameters: string[] = [];
  /** The numbers of the parameters that are only written as a question mark without a number. */
  readonly anonymous = new Set<number>();
  /** The first word, or the one after WITH. It is empty without a statement. */
  readonly verb: string;
  readonly returnsRows: boolean;
  /** The tokens outside of parentheses in upper case, and where each ends. */
  readonly #words: string[] = [];
  readonly #ends: number[] = [];
  readonly #source: string;

  constructor(source: string) {
    const words = this.#words;
    let [depth, end, hasMore, text] = [0, source.length, false, source];
    for (const { 0: word, index } of matchesIn(source, token)) {
      if (word[0] === '-' || word[0] === '/' || (word === ';' && (words.length === 0 || index > end))) continue;
      hasMore = index > end;
      if (hasMore) break;
      if (word === ';' && this.#isComplete()) end = index;
      else if (word === '(' || word === ')') depth += word === '(' ? 1 : -1;
      else if ('?:@$'.includes(word[0])) this.#addParameter(word);
      else if (depth === 0) this.#ends[words.push(word.toUpperCase()) - 1] = index + word.length;
    }
    // The host takes $2 for the second value, and SQLite for a name.
    if (this.parameters.some((name) => /^[:@$]\d/.test(name)))
      text = source
        .slice(0, end)
        .replace(token, (word) => word.replace(/^([:@$])(\d)/, (_, mark, digit) => mark + String.fromCharCode(0x100 + +digit)));
    [this.text, this.hasMore, this.#source] = [text.slice(0, end), hasMore, source];
    this.verb = (words[0] === 'WITH' && words.find((word) => verbs.includes(word))) || (words[0] ?? '');
    const answers = this.verb === 'PRAGMA' && (!words.includes('=') || words.some((word) => answering.test(word)));
    this.returnsRows = answers || this.onlyReads || (this.isAboutRows && words.includes('RETURNING'));
  }

  /** The body of a trigger has semicolons. */
  #isComplete(): boolean {
    const words = this.#words;
    return words[0] !== 'CREATE' || !words.slice(1, 3).includes('TRIGGER') || words.slice(-2).join('') === ';END';
  }

  #addParameter(name: string): void {
    const { parameters } = this;
    if (name === '?') this.anonymous.add(parameters.push(''));
    else if (name[0] === '?') {
      const number = Math.min(+name.slice(1), mostParameters);
      while (parameters.length < number) parameters.push('');
      this.anonymous.delete(number);
    } else if (!parameters.includes(name)) parameters.push(name);
  }

  get isAboutRows(): boolean {
    return verbs.includes(this.verb);
  }

  /** Reports whether the text begins like no statement. */
  get isUnknown(): boolean {
    return !this.isAboutRows && !otherVerbs.test(this.verb);
  }

  get onlyReads(): boolean {
    return this.verb === 'SELECT' || this.verb === 'VALUES' || this.verb === 'EXPLAIN';
  }

  /** Reports whether the statement needs the right to write. */
  get takesLock(): boolean {
    if (this.verb === 'BEGIN') return this.#words.includes('IMMEDIATE') || this.#words.includes('EXCLUSIVE');
    return !this.onlyReads && !/^(COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE|PRAGMA|)$/.test(this.verb);
  }

  /** Returns the text with values in place of its parameters, for logs. Longer texts and blobs than `most` bytes are cut. */
  withValues(values: unknown[], most = Infinity): string {
    let highest = 0;
    return this.#source.slice(0, this.text.length).replace(token, (word) => {
      if (!'?:@$'.includes(word[0])) return word;
      const number = word === '?' ? highest + 1 : word[0] === '?' ? +word.slice(1) : this.parameters.indexOf(word) + 1;
      highest = Math.max(highest, number);
      return literalOf(values[number - 1], most);
    });
  }

  /** Returns a query with the same columns that changes nothing, unless there are no columns. */
  forColumns(): Query | undefined {
    if (!this.returnsRows) return undefined;
    const [words, ends] = [this.#words, this.#ends];
    if (this.verb === 'SELECT')
      return new Query(`${words.includes('LIMIT') ? this.text.slice(0, ends[words.indexOf('LIMIT')]) : `${this.text}\nLIMIT`} 0`);
    if (this.onlyReads || !this.isAboutRows) return this;
    let at = words.indexOf(this.verb) + 1;
    if (words[at] === 'OR') at += 2;
    if (this.verb !== 'UPDATE') at++; // INTO or FROM
    const table = this.text.slice(ends[at - 1], ends[this.text[ends[at]] === '.' ? at + 1 : at]);
    return new Query(`SELECT ${this.text.slice(ends[words.indexOf('RETURNING')])}\nFROM ${table} LIMIT 0`);
  }
}

/** Yields each statement of a text. */
export function* statementsIn(text: string): Generator<Query> {
  for (let rest = text; ; ) {
    const query = new Query(rest.trimStart());
    yield query;
    if (!query.hasMore) return;
    rest = rest.trimStart().slice(query.text.length + 1);
  }
}

function literalOf(value: unknown, most: number): string {
  if (value === null || value === undefined || Number.isNaN(value)) return 'NULL';
  if (typeof value === 'number') return Number.isInteger(value) ? value.toFixed(1) : `${value}`;
  if (typeof value === 'bigint') return `${value}`;
  const isText = typeof value === 'string';
  const bytes = isText ? new TextEncoder().encode(value) : bytesOf('a blob', value);
  let size = Math.min(bytes.length, most);
  while (isText && (bytes[size] & 0xc0) === 0x80) size++; // the rest of a character
  const shown = bytes.subarray(0, size);
  const literal = isText ? `'${new TextDecoder().decode(shown).replaceAll("'", "''")}'` : `x'${shown.toHex()}'`;
  return size < bytes.length ? `${literal}/*+${bytes.length - size} bytes*/` : literal;
}
