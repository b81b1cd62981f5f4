// A web app that does ordinary work.
import { Hono } from 'hono';
import { page, validate } from './libraries.js';

const app = new Hono();
app.get('/', (c) => c.text('hello\n'));
app.get('/page', (c) => c.html(page()));
app.get('/validate', (c) => c.json(validate()));

export default app;
