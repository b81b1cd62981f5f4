// RegExp.$1 and its relatives, which the engine lacks.

let kept: unknown[] | undefined;

/** Returns the array in which the engine keeps the last match. See quickjs/regexp.go. */
export function offerLastMatch(): unknown[] {
  const [Pattern, { exec }] = [RegExp, RegExp.prototype];
  let own = /^/.exec('')!;
  const last: [RegExpExecArray, RegExp] = [own, /^/];
  // The app may have changed its result, as with shift. Few matches are read here, so repeating
  // those costs less than copying all.
  const unchanged = (): RegExpExecArray => {
    const [match, pattern] = last;
    if (match !== own) {
      const copy = Object.assign(new Pattern(pattern), { lastIndex: match.index });
      own = last[0] = (match.input && exec.call(copy, match.input)) || match;
    }
    return own;
  };
  const offer = (names: string, read: (match: RegExpExecArray) => string | undefined): void => {
    for (const name of names.split(' '))
      Object.defineProperty(RegExp, name, { get: () => read(unchanged()) ?? '', set() {}, configurable: true });
  };
  for (let n = 1; n <= 9; n++) offer(`$${n}`, (match) => match[n]);
  offer('input $_', (match) => match.input);
  offer('lastMatch $&', (match) => match[0]);
  offer('lastParen $+', (match) => match.slice(1).pop());
  offer('leftContext $`', (match) => match.input.slice(0, match.index));
  offer("rightContext $'", (match) => match.input.slice(match.index + match[0].length));
  kept = last;
  return last;
}

// The library's literals leave the last match alone, but other patterns don't. That includes the
// copies that split and matchAll make of a literal, so the library uses these functions instead.

/** Calls a function, and restores the app's last match. */
export function unrecorded<T>(f: () => T): T {
  if (!kept) return f();
  const { 0: match, 1: pattern } = kept;
  const result = f();
  kept[0] = match;
  kept[1] = pattern;
  return result;
}

export const splitAt = (text: string, pattern: RegExp): string[] => unrecorded(() => text.split(pattern));

/** Is like matchAll, for a literal that never matches the empty string. */
export function* matchesIn(text: string, literal: RegExp): Generator<RegExpExecArray> {
  for (let at = 0; ; ) {
    literal.lastIndex = at;
    const match = literal.exec(text);
    if (!match) return;
    at = literal.lastIndex;
    yield match;
  }
}
