// A web app that does ordinary work.
import { Hono } from 'hono';
import { convert, page, validate } from './libraries.js';

const app = new Hono();
app.get('/', (c) => c.text('hello\n'));
app.get('/page', (c) => c.html(page()));
app.get('/json', (c) => c.body(convert(), 200, { 'content-type': 'application/json' }));
app.get('/validate', (c) => c.json(validate()));

export default app;
