// An app that bad data breaks in three ways: a row, a key, and a missing blob.

const routes = {
  async products(env, id) {
    console.log(`reading product ${id} with ${env.API_KEY}`);
    const options = await env.DB.prepare(`SELECT ${env.COLUMN} FROM products WHERE id = ?`).bind(id).first(env.COLUMN);
    return JSON.parse(options).color;
  },
  async forecast(env) {
    const days = Number(await env.KV.get('days'));
    console.log(`the key days is ${days}`);
    const sql = `WITH RECURSIVE day(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM day WHERE n < ${days}) SELECT max(n) AS n FROM day`;
    await new Promise((done) => setTimeout(done, days / 2000));
    return `${await env.DB.prepare(sql).first('n')} days`;
  },
  async order(env) {
    await env.KV.put('days', '1000000', { metadata: 'forecast' });
    await env.QUEUE.send({ to: 'ada@example.com' }, { queue: 'mail' });
    return 'ordered';
  },
  version: (env) => `${env.VERSION} ${env.API_KEY}`,
};

export default {
  async fetch(request, env) {
    const [, route, id] = new URL(request.url).pathname.split('/');
    return new Response(await routes[route || 'version'](env, id));
  },
  async queue(_batch, env) {
    if (!(await env.BUCKET.get('mail.html'))) throw new Error('the template mail.html is missing');
    console.log('mail sent');
  },
  scheduled: () => console.log('report written'),
};
