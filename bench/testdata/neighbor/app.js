// Each path does one thing that apps do. An order does all of them.
const routes = {
  hello: () => {},
  row: (env, id) => env.DB.prepare('INSERT INTO orders VALUES (?)').bind(id).run(),
  key: (env, id) => env.KV.put(id.slice(0, 3), id.repeat(4)),
  blob: (env, id) => env.BUCKET.put(id.slice(0, 2), id.repeat(100)),
  async order(env, id) {
    for (const step of ['blob', 'key', 'row']) await routes[step](env, id);
  },
};

export default {
  async fetch(request, env) {
    await routes[request.url.split('/').pop()](env, crypto.randomUUID());
    return new Response('ok');
  },
};
