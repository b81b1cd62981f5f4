import shelves from './shelves.js';
import { version } from './version.js';

const routes = {
  'GET version': () => version,
  'GET page'({ url }, { DB }) {
    console.log('a visit of', url);
    return DB.prepare('SELECT lower(?) AS word').bind(url.split('/').pop()).first('word');
  },
  'GET stream'() {
    let n = 0;
    return new ReadableStream({
      async pull(stream) {
        stream.enqueue(new TextEncoder().encode(n));
        if (++n === 10) stream.close();
        await new Promise((resolve) => setTimeout(resolve, 100));
      },
    });
  },
  'PUT file': async ({ body }, { BUCKET }) => (await BUCKET.put('upload', body)).size,
  'GET file': async (_, { BUCKET }) => (await BUCKET.get('upload')).body,
  async 'POST writes'(request, { DB, KV }) {
    const write = async () => {
      await DB.prepare('REPLACE INTO scratch VALUES (1, random())').run();
      await KV.put('scratch', crypto.randomUUID());
    };
    await Promise.all(Array.from({ length: await request.json() }, write));
  },
  'POST jobs': async (request, { QUEUE }) => void (await QUEUE.send(await request.text())),
  'DELETE jobs': async (_, { DB }) => (await DB.prepare('DELETE FROM delivered RETURNING id').raw()).join(' '),
};

export default {
  async fetch(request, env) {
    const route = routes[`${request.method} ${request.url.split('/')[3]}`];
    return route ? new Response(await route(request, env)) : shelves.fetch(request, env);
  },
  queue: ({ messages }, { DB }) => DB.batch(messages.map(({ body }) => DB.prepare('INSERT INTO delivered VALUES (?)').bind(body))),
  scheduled: (_, { QUEUE }) => QUEUE.send('scheduled'),
};
