// Work that nobody may profile to improve the compiler.
import { marked } from 'marked';
import { createElement } from 'react';
import { pageWith } from './libraries.js';
// react-dom/server also loads the renderer for streams, which needs more than an engine alone has.
import { renderToString } from './node_modules/react-dom/cjs/react-dom-server-legacy.browser.production.js';

const section = (_, n) => `## Part ${n}\n\nRead *all* about [item ${n}](/i/${n}) & \`co\`.\n\n- one\n- **two**\n\n`;
const article = Array.from({ length: 10 }, section).join('');

export const markdown = () => marked.parse(article);
export const react = pageWith(createElement, renderToString);
