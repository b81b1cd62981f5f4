// RegExp.$1 and its relatives, which the engine lacks.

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
  return last;
}
