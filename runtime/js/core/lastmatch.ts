// RegExp.$1 and its relatives, which the engine lacks.

/** Returns the array in which the engine keeps the last match. See quickjs/regexp.go. */
export function offerLastMatch(): RegExpExecArray[] {
  const last = [/^/.exec('')!];
  const offer = (names: string, read: (match: RegExpExecArray) => string | undefined): void => {
    for (const name of names.split(' '))
      Object.defineProperty(RegExp, name, { get: () => read(last[0]) ?? '', set() {}, configurable: true });
  };
  for (let n = 1; n <= 9; n++) offer(`$${n}`, (match) => match[n]);
  offer('input $_', (match) => match.input);
  offer('lastMatch $&', (match) => match[0]);
  offer('lastParen $+', (match) => match.slice(1).pop());
  offer('leftContext $`', (match) => match.input.slice(0, match.index));
  offer("rightContext $'", (match) => match.input.slice(match.index + match[0].length));
  return last;
}
