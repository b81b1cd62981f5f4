import { readFileSync } from 'node:fs';
import { codeToHtml } from 'shiki';

const theme = readFileSync(new URL('theme.txt', import.meta.url), 'utf8').trim();

export const highlight = (code: string): Promise<string> => codeToHtml(code, { lang: 'json', theme });
