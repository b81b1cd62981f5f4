// An app with data of each kind. Its paths are /api/ACTION/NAME, and each action may be repeated.

const post = (env, name) => env.DB.prepare('INSERT OR IGNORE INTO posts VALUES (?)').bind(name).run();

const actions = {
  version: (env) => env.VERSION,
  posts: async (env) => JSON.stringify((await env.DB.prepare('SELECT name FROM posts ORDER BY name').raw()).flat()),
  async store(env, name) {
    await env.BUCKET.put(name, `blob ${name}`, { customMetadata: { By: 'Zoë' } });
    await env.KV.put(name, `key ${name}`, { metadata: 'new' });
    await post(env, name);
    return 'stored';
  },
  async load(env, name) {
    const [blob, key] = [await env.BUCKET.get(name), await env.KV.getWithMetadata(name)];
    return `${await blob.text()} by ${blob.customMetadata.By}, ${key.metadata} ${key.value}`;
  },
  async later(env, name) {
    await env.QUEUE.send({ name }, { queue: 'posts' });
    return 'queued';
  },
  fetch: async (_env, host) => (await fetch(`http://${host}/`)).text(),
  hoard: () => String(new Uint8Array(1 << 30).length),
};

function echo() {
  const [client, server] = Object.values(new WebSocketPair());
  server.accept();
  server.addEventListener('message', (event) => server.send(`echo ${event.data}`));
  return new Response(null, { status: 101, webSocket: client });
}

export default {
  async fetch(request, env) {
    const [, , action, name] = new URL(request.url).pathname.split('/');
    if (action === 'echo') return echo();
    try {
      return new Response(await actions[action](env, name));
    } catch (error) {
      return new Response(`${error} ${error.cause ?? ''}`, { status: 500 });
    }
  },
  queue: ({ messages: [job] }, env) => post(env, job.body.name),
};
