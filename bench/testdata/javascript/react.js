// The page of libraries.js, from React.
import { createElement } from 'react';
import { pageWith } from './libraries.js';
// react-dom/server also loads the renderer for streams, which needs more than an engine alone has.
import { renderToString } from './node_modules/react-dom/cjs/react-dom-server-legacy.browser.production.js';

export const react = pageWith(createElement, renderToString);
