// work.js with React and Marked. The figures for starts and memory use the smaller app.
import { markdown, react } from './untuned.js';
import app from './work.js';

app.get('/react', (c) => c.html(react()));
app.get('/markdown', (c) => c.html(markdown()));

export default app;
