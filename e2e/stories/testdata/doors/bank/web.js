import { DurableObject, WorkerEntrypoint } from 'cloudflare:workers';

export class Vault extends DurableObject {
  enter() {
    return 'in object';
  }
}

export class Named extends WorkerEntrypoint {
  fetch() {
    return new Response('in named');
  }
}

export default class extends WorkerEntrypoint {
  fetch(request) {
    console.log('confidential');
    if (request.url.includes('/hook/')) return new Response('failed', { status: 500 });
    if (!request.headers.has('upgrade')) return new Response(`in ${this.ctx.props?.way ?? this.env.WAY ?? 'fetch'}`);
    const [client, server] = Object.values(new WebSocketPair());
    server.accept();
    return new Response(null, { status: 101, webSocket: client });
  }

  enter() {
    return 'in method';
  }
}
