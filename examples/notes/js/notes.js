// A JSON API that keeps notes in the cluster. docs/reference/building-guests.md says how to build it.
import { open } from 'wasi:keyvalue/store@0.2.0-draft2';

addEventListener('fetch', (event) => event.respondWith(answer(event.request)));

async function answer(request) {
  try {
    const notes = open('default');
    const name = decodeURIComponent(new URL(request.url).pathname.slice('/notes/'.length));
    if (!name) return json(notes.listKeys().keys);
    switch (request.method) {
      case 'GET': {
        const text = notes.get(name);
        if (!text) return json({ error: `there is no note ${name}` }, 404);
        return json({ text: new TextDecoder().decode(text) });
      }
      case 'PUT': {
        const text = await request.text();
        notes.set(name, new TextEncoder().encode(text));
        return json({ text });
      }
      case 'DELETE': {
        const existed = notes.exists(name);
        notes.delete(name);
        return json({ existed });
      }
    }
    return json({ error: 'use GET, PUT or DELETE' }, 405);
  } catch (e) {
    return json({ error: e.payload?.tag ?? String(e) }, 500);
  }
}

function json(value, status = 200) {
  return new Response(JSON.stringify(value) + '\n', { status, headers: { 'Content-Type': 'application/json' } });
}
