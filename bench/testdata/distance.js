// Each path is one operation of the figure distance.
const keys = [...'abcdefghij'];

const operations = {
  async setup(env) {
    await env.DB.exec('CREATE TABLE IF NOT EXISTS accounts (id INTEGER PRIMARY KEY, balance)');
    await env.DB.exec('INSERT OR IGNORE INTO accounts SELECT value, 0 FROM generate_series(1, 5)');
    for (const key of keys) await env.KV.put(key, 'value');
    await env.BUCKET.put('unchanged', new Uint8Array(2000));
  },
  batch: (env) =>
    env.DB.batch(
      [1, 2, 3, 4, 5].flatMap((id) => [
        env.DB.prepare('SELECT balance FROM accounts WHERE id = ?').bind(id),
        env.DB.prepare('UPDATE accounts SET balance = balance + 1 WHERE id = ?').bind(id),
      ]),
    ),
  key: (env) => env.KV.get(keys[0]),
  keys: (env) => Promise.all(keys.map((key) => env.KV.get(key))),
  blob: async (env) => (await env.BUCKET.get('unchanged')).arrayBuffer(),
  upload: (env) => env.BUCKET.put('changing', crypto.getRandomValues(new Uint8Array(2000))),
};

export default {
  async fetch(request, env) {
    await operations[request.url.split('/').pop()](env);
    return new Response('ok');
  },
};
