// Media types, as the MIME Sniffing and Fetch standards read them.

import { matchesIn } from '../core/lastmatch';

export interface MediaType {
  /** The type and the subtype in lower case, such as text/plain. */
  essence: string;
  parameters: Map<string, string>;
}

const token = /^[-!#$%&'*+.^_`|~0-9A-Za-z]+$/;

export function isToken(text: string): boolean {
  return token.test(text);
}

export function parseMediaType(text: string): MediaType | undefined {
  const head = /^[\t\n\r ]*([^/]*)\/([^;\t\n\r ]*)[\t\n\r ]*(?=;|$)/.exec(text);
  if (!head || !isToken(head[1]!) || !isToken(head[2]!)) return undefined;
  const parameters = new Map<string, string>();
  const rest = text.slice(head[0].length).replace(/[\t\n\r ]+$/, '');
  for (const [, name, quoted, plain] of matchesIn(rest, /;[\t\n\r ]*([^;=]*)(?:="((?:[^"\\]|\\.?)*)[^;]*|=([^;]*))?/gs)) {
    const value = quoted?.replace(/\\(.)/gs, '$1') ?? (plain?.replace(/[\t\n\r ]+$/, '') || undefined);
    const valid = value !== undefined && isToken(name!) && /^[\t -~\x80-\xff]*$/.test(value);
    if (valid && !parameters.has(name!.toLowerCase())) parameters.set(name!.toLowerCase(), value);
  }
  return { essence: `${head[1]!}/${head[2]!}`.toLowerCase(), parameters };
}

export function formatMediaType({ essence, parameters }: MediaType): string {
  let text = essence;
  for (const [name, value] of parameters) text += `;${name}=${isToken(value) ? value : `"${value.replace(/["\\]/g, '\\$&')}"`}`;
  return text;
}

/** Returns the type that the values of the header Content-Type stand for. The last valid one counts. */
export function mediaTypeOf(header: string | null): MediaType | undefined {
  let found: MediaType | undefined;
  let charset: string | undefined;
  for (const value of header?.match(/(?:[^",]|"(?:[^"\\]|\\.?)*"?)+/gs) ?? []) {
    const type = parseMediaType(value);
    if (!type || type.essence === '*/*') continue;
    if (type.essence !== found?.essence) charset = type.parameters.get('charset');
    else if (charset !== undefined && !type.parameters.has('charset')) type.parameters.set('charset', charset);
    found = type;
  }
  return found;
}
