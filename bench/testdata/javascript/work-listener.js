// all.js for a component of StarlingMonkey, and for workerd.
import app from './all.js';

addEventListener('fetch', (event) => event.respondWith(app.fetch(event.request)));
