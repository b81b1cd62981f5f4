// work.js with React. The figures for starts and memory use the smaller app.
import { react } from './react.js';
import app from './work.js';

app.get('/react', (c) => c.html(react()));

export default app;
