// /METHOD/NAME calls a method of an object, and /socket/NAME is a WebSocket.
import { DurableObject } from 'cloudflare:workers';

export class Counter extends DurableObject {
  async read() {
    return (await this.ctx.storage.get('value')) ?? 0;
  }

  async write() {
    const value = (await this.read()) + 1;
    await this.ctx.storage.put('value', value);
    return value;
  }

  stay() {
    setTimeout(() => {}, 60_000);
    return this.write();
  }

  remind() {
    return this.ctx.storage.setAlarm(Date.now() + 86_400_000);
  }

  alarm() {}

  fetch() {
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server);
    return new Response(null, { status: 101, webSocket: client });
  }

  webSocketMessage(_, message) {
    for (const ws of this.ctx.getWebSockets()) ws.send(message);
  }
}

export default {
  async fetch(request, env) {
    const [, method, name] = new URL(request.url).pathname.split('/');
    const stub = env.COUNTER.getByName(name);
    return method === 'socket' ? stub.fetch(request) : new Response(`${await stub[method || 'read']()}`);
  },
};
