// Counts visits in a store and in a database. It calls the interfaces that the SDK's packages wrap.
import { Store } from 'fermyon:spin/key-value@2.0.0';
import { Connection } from 'fermyon:spin/sqlite@2.0.0';
import { get as variable } from 'fermyon:spin/variables@2.0.0';

/** @param {Request} request */
async function visit(request) {
  const path = request.headers.get('spin-path-info');

  const store = Store.open('default');
  store.set(path, new TextEncoder().encode('seen'));
  const keys = store.getKeys().join(',');

  const db = Connection.open('default');
  db.execute('CREATE TABLE IF NOT EXISTS visits (path TEXT)', []);
  db.execute('INSERT INTO visits VALUES (?)', [{ tag: 'text', val: path }]);
  const rows = db.execute('SELECT path FROM visits', []).rows.length;

  const fetched = await (await fetch(variable('upstream'))).text();
  return new Response(`${variable('greeting')} keys=${keys} rows=${rows} fetched=${fetched}`);
}

addEventListener('fetch', (event) => event.respondWith(visit(event.request)));
