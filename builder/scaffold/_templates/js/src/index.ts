// A JSON API that keeps notes. All state is in the database, because each request gets a fresh guest.

const maxText = 500; // characters

interface Note {
  id: number;
  text: string;
}

export default {
  async fetch(request, env): Promise<Response> {
    const { pathname } = new URL(request.url);
    const id = /^\/api\/notes\/(\d+)$/.exec(pathname)?.[1];
    if (pathname === '/api/notes' && request.method === 'GET') return listNotes(env);
    if (pathname === '/api/notes' && request.method === 'POST') return addNote(request, env);
    if (id && request.method === 'DELETE') return deleteNote(Number(id), env);
    return reject(404, 'the API has no such route');
  },
} satisfies ExportedHandler<Env>;

async function listNotes(env: Env): Promise<Response> {
  const { results } = await env.DB.prepare('SELECT id, text FROM notes ORDER BY id DESC LIMIT 100').all<Note>();
  return Response.json(results);
}

async function addNote(request: Request, env: Env): Promise<Response> {
  // Browsers let other sites send forms here, but not JSON.
  const isJSON = request.headers.get('Content-Type')?.startsWith('application/json');
  const body: { text?: unknown } | null = isJSON ? await request.json().catch(() => null) : null;
  const text = typeof body?.text === 'string' ? body.text.trim() : '';
  if (text === '' || [...text].length > maxText) {
    return reject(400, `a note needs a text of 1 to ${maxText} characters, in JSON`);
  }
  const note = await env.DB.prepare('INSERT INTO notes (text) VALUES (?) RETURNING id, text').bind(text).first<Note>();
  return Response.json(note, { status: 201 });
}

async function deleteNote(id: number, env: Env): Promise<Response> {
  const { meta } = await env.DB.prepare('DELETE FROM notes WHERE id = ?').bind(id).run();
  return meta.changes === 0 ? reject(404, 'there is no such note') : new Response(null, { status: 204 });
}

function reject(status: number, error: string): Response {
  return Response.json({ error }, { status });
}
