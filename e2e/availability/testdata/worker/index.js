// This Worker stores each item as a row, a key and a blob.
async function serve({ method, url }, { DB, KV, BUCKET }) {
  const id = url.split('/').pop();
  if (method === 'POST') {
    await Promise.all([DB.prepare('INSERT INTO items VALUES (?)').bind(id).run(), KV.put(id, id), BUCKET.put(id, id)]);
    return new Response();
  }
  const found = await Promise.all([
    DB.prepare('SELECT id FROM items WHERE id = ?').bind(id).first('id'),
    KV.get(id),
    BUCKET.get(id).then((blob) => blob?.text()),
  ]);
  return found.every((value) => value === id) ? new Response() : Response.json(found, { status: 404 });
}

export default {
  fetch: (request, env) => serve(request, env).catch((error) => new Response(`${error}`, { status: 500 })),
};
