import { DurableObject, WorkerEntrypoint } from 'cloudflare:workers';

function echo() {
  const [client, server] = Object.values(new WebSocketPair());
  server.accept();
  server.addEventListener('message', (e) => server.send(`callee ${e.data}`));
  return new Response(null, { status: 101, webSocket: client });
}

export class Tally extends DurableObject {
  add() {
    this.ctx.storage.kv.put('n', (this.ctx.storage.kv.get('n') ?? 0) + 1);
    return this.ctx.storage.kv.get('n');
  }

  fetch() {
    return echo();
  }
}

export class Admin extends WorkerEntrypoint {
  role() {
    return this.ctx.props.role;
  }

  add(name) {
    return this.env.TALLY.getByName(name).add();
  }

  fetch(request) {
    return request.headers.has('upgrade') ? this.env.TALLY.getByName('echo').fetch(request) : new Response(request.body);
  }
}

export default class extends WorkerEntrypoint {
  sum(a, b) {
    return a + b;
  }

  async fetch(request) {
    return request.headers.has('upgrade') ? echo() : new Response(`${request.method} ${request.url} ${await request.text()}`);
  }
}
