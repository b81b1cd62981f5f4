// Keeps entries in the cluster's SQL database. docs/reference/sql-drivers.md says how to build it.
import { Connection } from 'spin:sqlite/sqlite@3.0.0';

addEventListener('fetch', (event) => event.respondWith(answer(event.request).catch(failure)));

async function answer(request) {
  const db = Connection.open('default');
  db.execute('CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, text TEXT NOT NULL)', []);
  if (request.method === 'POST') {
    db.execute('INSERT INTO entries (text) VALUES (?)', [{ tag: 'text', val: await request.text() }]);
    return Response.json({ id: Number(db.lastInsertRowid()) }, { status: 201 });
  }
  const { rows } = db.execute('SELECT id, text FROM entries ORDER BY id DESC LIMIT 100', []);
  return Response.json(rows.map(({ values: [id, text] }) => ({ id: Number(id.val), text: text.val })));
}

function failure(e) {
  return new Response(`${e.payload?.val ?? e.payload?.tag ?? e}\n`, { status: 500 });
}
