import { DurableObject } from 'cloudflare:workers';
import counters from './counters.js';
import { version } from './version.js';

export { Counter } from './counters.js';

// Each item of the shelf has a box of its own, so objects come and go all month.
export class Box extends DurableObject {
  put(value) {
    this.ctx.storage.kv.put('value', value);
  }

  get() {
    return this.ctx.storage.kv.get('value');
  }

  remove() {
    return this.ctx.storage.deleteAll();
  }

  page(word) {
    console.log('a visit of', word);
    return this.ctx.storage.sql.exec('SELECT lower(?) AS word', word).one().word;
  }

  fetch(request) {
    if (request.headers.has('Upgrade')) {
      const [client, server] = Object.values(new WebSocketPair());
      this.ctx.acceptWebSocket(server);
      return new Response(null, { status: 101, webSocket: client });
    }
    let n = 0;
    const pull = async (stream) => {
      stream.enqueue(new TextEncoder().encode(n));
      if (++n === 10) stream.close();
      await new Promise((resolve) => setTimeout(resolve, 20));
    };
    return new Response(new ReadableStream({ pull }));
  }

  webSocketMessage(socket, message) {
    socket.send(message);
  }

  webSocketClose(socket) {
    socket.close(1000);
  }
}

async function shelf(request, { BOXES }) {
  let answer = '';
  for (const line of (await request.text()).split('\n').filter(Boolean)) {
    const [, verb, name, value] = line.split(' ');
    answer += `${(await BOXES.getByName(name)[verb](value)) ?? ''}\n`;
  }
  return new Response(answer);
}

async function route(request, env) {
  const [, , , path, word] = request.url.split('/');
  if (path === 'version') return new Response(version);
  if (path === 'counter') return counters.fetch(request, env);
  if (path === 'shelf') return shelf(request, env);
  const box = env.BOXES.getByName(path);
  return path === 'page' ? new Response(await box.page(word)) : box.fetch(request);
}

export default {
  fetch: (request, env) =>
    route(request, env).catch((error) => new Response(`${error.retryable ? 'retryable' : 'failed'}: ${error}`, { status: 503 })),
};
