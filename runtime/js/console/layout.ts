// How inspect arranges text: quotes, colors, lines and columns.

export interface Options {
  depth: number | null;
  colors: boolean;
  showHidden: boolean;
  breakLength: number;
  /** So many inner levels may share a line. With false, each entry has its own. */
  compact: number | boolean;
  sorted: boolean | ((a: string, b: string) => number);
  maxArrayLength: number | null;
  maxStringLength: number | null;
  customInspect: boolean;
  getters: boolean | 'get' | 'set';
}

/** The codes that begin and end each color. Programs may change both tables. */
export const colors: Record<string, [number, number] | undefined> = {
  bold: [1, 22],
  italic: [3, 23],
  underline: [4, 24],
  inverse: [7, 27],
  gray: [90, 39],
  grey: [90, 39],
};
for (const [n, name] of 'black red green yellow blue magenta cyan white'.split(' ').entries()) colors[name] = [30 + n, 39];

export const styles = {
  number: 'yellow',
  bigint: 'yellow',
  boolean: 'yellow',
  string: 'green',
  symbol: 'green',
  undefined: 'grey',
  null: 'bold',
  special: 'cyan',
  date: 'magenta',
  regexp: 'red',
};

export type Style = keyof typeof styles;

export function paint(text: string, style: Style): string {
  const codes = colors[styles[style]];
  return codes ? `\x1b[${codes[0]}m${text}\x1b[${codes[1]}m` : text;
}

/** Returns the length of a text without its colors. */
export function width(text: string): number {
  return text.includes('\x1b') ? text.replace(/\p{Cc}\[\d+m/gu, '').length : text.length;
}

const escapes: Record<string, string> = { '\b': '\\b', '\t': '\\t', '\n': '\\n', '\f': '\\f', '\r': '\\r', '\\': '\\\\' };

/** Returns a string literal, with the quotes that need the fewest escapes. */
export function quote(text: string): string {
  const escaped = text.replace(/[\p{Cc}\p{Cs}\\]/gu, (char) => {
    const code = char.charCodeAt(0).toString(16);
    return escapes[char] ?? (code.length > 2 ? `\\u${code}` : `\\x${code.toUpperCase().padStart(2, '0')}`);
  });
  if (!text.includes("'")) return `'${escaped}'`;
  if (!text.includes('"')) return `"${escaped}"`;
  return text.includes('`') || text.includes('${') ? `'${escaped.replaceAll("'", "\\'")}'` : `\`${escaped}\``;
}

export function count(n: number, noun: string): string {
  return `${n} ${noun}${n === 1 ? '' : 's'}`;
}

/** Reports whether entries fit into one line, after some columns that are taken. */
export function fitLine(entries: string[], taken: number, breakLength: number): boolean {
  let length = taken + 2 * entries.length + 10;
  for (const entry of entries) {
    length += width(entry);
    if (length > breakLength || entry.includes('\n')) return false;
  }
  return true;
}

/** Arranges many short entries in columns, so that they form about a square. It returns the rows. */
export function inColumns(entries: string[], room: number, most: number, alignRight: boolean): string[] {
  const gap = ', '.length;
  const widths = entries.map(width);
  const total = widths.reduce((sum, each) => sum + each + gap, 0);
  const cell = widths.reduce((widest, each) => Math.max(widest, each), 0) + gap;
  const similar = total / cell > 5 || cell - gap <= 6;
  if (cell * 3 >= room || !similar) return entries;
  // A character is about 2.5 times as high as it is wide. Uneven entries get more columns.
  const typical = Math.max(cell - 3 - Math.sqrt(cell - total / entries.length), 1);
  const columns = Math.min(Math.round(Math.sqrt(2.5 * typical * entries.length) / typical), Math.floor(room / cell), most);
  if (columns <= 1) return entries;
  const columnWidths: number[] = [];
  widths.forEach((each, i) => {
    columnWidths[i % columns] = Math.max(columnWidths[i % columns] ?? 0, each);
  });
  const rows: string[] = [];
  for (let first = 0; first < entries.length; first += columns) {
    const row = entries.slice(first, first + columns).map((entry, i, { length }) => {
      const padding = ' '.repeat(columnWidths[i] - widths[first + i]);
      if (i === length - 1) return alignRight ? padding + entry : entry;
      return alignRight ? `${padding}${entry}, ` : `${entry}, ${padding}`;
    });
    rows.push(row.join(''));
  }
  return rows;
}

/** Draws a table. The first row is its head. */
export function drawTable(rows: string[][]): string {
  const widths = (rows[0] ?? []).map((_, i) => rows.reduce((widest, row) => Math.max(widest, row[i]?.length ?? 0), 0));
  const rule = (left: string, middle: string, right: string): string =>
    left + widths.map((each) => '─'.repeat(each + 2)).join(middle) + right;
  const [head, ...body] = rows.map((row) => `│ ${widths.map((each, i) => (row[i] ?? '').padEnd(each)).join(' │ ')} │`);
  return [rule('┌', '┬', '┐'), head, rule('├', '┼', '┤'), ...body, rule('└', '┴', '┘')].join('\n');
}
