// The flag v of regular expressions, which the older engine lacks. See quickjs/regexp.go.

/** Returns a pattern for the flag u that matches the same as one for the flag v. */
export function withoutSets(pattern: string): string {
  return new Translation(pattern).all();
}

/** Lookaheads choose the character, so that sets which overlap cause no backtracking. */
const oneCharacter = (conditions: string): string => `(?:${conditions}[^])`;

class Translation {
  readonly #pattern: string;
  #at = 0;

  constructor(pattern: string) {
    this.#pattern = pattern;
  }

  all(): string {
    let result = '';
    while (this.#at < this.#pattern.length) result += this.#set() ?? this.#take(/\\[\s\S]|[^\\[]+|\\/y);
    return result;
  }

  /** Reads some text if it comes next. */
  #take(wanted: RegExp): string | undefined {
    wanted.lastIndex = this.#at;
    const text = wanted.exec(this.#pattern)?.[0];
    this.#at += text?.length ?? 0;
    return text;
  }

  #error(reason: string): SyntaxError {
    return new SyntaxError(`/${this.#pattern.slice(0, 100)}/v: ${reason}`);
  }

  /** Reads a class, or an escape that stands for several characters, if one comes next. */
  #set(): string | undefined {
    const strings = this.#take(/\\q\{[^}]*\}|\\[pP]\{(RGI_\w+|Basic_Emoji|Emoji_Keycap_Sequence)\}/y);
    if (strings) throw this.#error(`wasmatrix lacks sets of strings, such as ${strings}: use alternatives, or \\p{Emoji}`);
    // Under the flags v and i, \P is the complement of the set with both cases.
    const property = this.#take(/\\[pP]\{[^}]*\}/y);
    if (property) return `[${property[1] === 'P' ? '^' : ''}\\p${property.slice(2)}]`;
    const opening = this.#take(/\[\^?/y);
    return opening ? this.#class(opening) : this.#take(/\\[dDsSwW]/y);
  }

  #class(opening: string): string {
    const operands: string[] = [];
    let ranges = '';
    let operator: string | undefined;
    for (let count = 0; !this.#take(/\]/y); count++) {
      const next = count > 0 ? this.#take(/--|&&(?!&)/y) : undefined;
      if (count > 1 && next !== operator) throw this.#error('a class mixes operators: add brackets');
      operator = next;
      const set = this.#set();
      if (set) {
        operands.push(set);
        continue;
      }
      const first = this.#character();
      if (operator || /^(--|&&)/.test(this.#pattern.slice(this.#at, this.#at + 2))) operands.push(`[${first}]`);
      else ranges += this.#take(/-/y) ? `${first}-${this.#character()}` : first;
    }
    if (operands.length === 0) return `${opening}${ranges}]`;
    if (operator && ranges) throw this.#error('a range is an operand: add brackets');
    if (ranges) operands.push(`[${ranges}]`);
    const separator = operator === '--' ? ')(?!' : operator === '&&' ? ')(?=' : '|';
    const conditions = `(?=${operands.join(separator)})`;
    return oneCharacter(opening === '[' ? conditions : `(?!${conditions})`);
  }

  /** Reads a character of a class, and returns a spelling that means the same at any place in one. */
  #character(): string {
    const mark = this.#take(/\\[&!#%,:;<=>@`~-]|(?!\^\^)\^/y);
    if (mark) return `\\x${mark.charCodeAt(mark.length - 1).toString(16)}`;
    const character =
      this.#take(/\\(u\{\w+\}|u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|u\w{4}|x\w\w|c\w|[^dDsSwWpP])/y) ??
      this.#take(/(?!([&!#$%*+,.:;<=>?@^`~])\1)[^()[\]{}/\\|-]/uy);
    if (character) return character;
    const rest = this.#pattern.slice(this.#at, this.#at + 10);
    throw this.#error(rest ? `a class can't go on with ${rest}: put a backslash before it` : 'a class lacks its ]');
  }
}
