// /ROOM/METHOD/ARGUMENT calls a method, and /ROOM is a WebSocket.
import { DurableObject } from 'cloudflare:workers';

export class Room extends DurableObject {
  kv = this.ctx.storage.kv;

  add() {
    this.kv.put('count', (this.kv.get('count') ?? 0) + 1);
    console.log('added in', this.ctx.id.name);
    return this.read();
  }

  read() {
    return `${this.env.VERSION} ${this.kv.get('count')} ${this.kv.get('rang')}`;
  }

  ring(seconds) {
    return this.ctx.storage.setAlarm(Date.now() + seconds * 1000);
  }

  // It runs again and again, until a deploy allows it to ring.
  alarm() {
    if (this.env.VERSION === 'quiet') return this.ring(0.2);
    this.kv.put('rang', `rang in ${this.ctx.id.name}`);
    console.log(this.kv.get('rang'));
  }

  cycle() {
    this.add();
    this.ctx.storage.sql.exec('WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n FROM up) SELECT count(*) FROM up');
  }

  // Each statement is long enough to look like a wait.
  recount() {
    this.add();
    for (;;) this.ctx.storage.sql.exec('WITH up(n) AS (SELECT 1 UNION ALL SELECT n FROM up LIMIT 1e5) SELECT count(*) FROM up');
  }

  // SQLite can't be paused within this function.
  search() {
    this.add();
    this.ctx.storage.sql.exec("SELECT instr(printf('%.*c', 8e6, 'a'), printf('%.*c', 4e6, 'a') || 'b')");
  }

  spin() {
    for (this.add(); ; );
  }

  hoard() {
    for (const all = []; ; ) all.push(new Uint8Array(1 << 20));
  }

  fill() {
    this.kv.put('large', 'x'.repeat(2 << 20));
  }

  circle() {
    return this.env.ROOM.get(this.ctx.id).circle();
  }

  async flood() {
    const other = this.env.ROOM.getByName('flooded');
    await Promise.all(Array.from({ length: 4100 }, () => other.never()));
  }

  never() {
    return new Promise(() => {});
  }

  forget() {
    return this.ctx.storage.deleteAll();
  }

  fetch() {
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server);
    return new Response(null, { status: 101, webSocket: client });
  }

  webSocketMessage() {
    const text = this.add();
    for (const ws of this.ctx.getWebSockets()) ws.send(text);
  }
}

export default {
  fetch(request, env) {
    const [, name, method, argument] = new URL(request.url).pathname.split('/');
    const room = env.ROOM.getByName(name);
    if (request.headers.has('upgrade')) return room.fetch(request);
    return room[method ?? 'read'](argument).then(
      (text) => new Response(text),
      (error) => new Response(`${error.message} ${Object.keys(error)}`, { status: 500 }),
    );
  },
};
