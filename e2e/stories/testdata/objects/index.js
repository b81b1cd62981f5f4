// Each scenario gets a new object. workerd has written what they return into want.txt.
import { DurableObject } from 'cloudflare:workers';
import { inside } from './inside.js';
import { outside } from './outside.js';
import { show, sleep, tried } from './tools.js';

export class Probe extends DurableObject {
  log = [];

  run(name, ...args) {
    return inside[name].call(this, this.ctx.storage, ...args);
  }

  echo(...args) {
    return args;
  }

  note(n) {
    return this.log.push(n);
  }

  get notes() {
    return this.log;
  }

  async fetch(request) {
    const { pathname } = new URL(request.url);
    if (pathname === '/moved') return Response.redirect('http://object/there', 307);
    if (pathname === '/stream') return new Response(request.body);
    if (!request.headers.has('upgrade')) {
      const headers = { 'x-got': `${request.method} ${request.url} ${request.headers.get('x-sent')}` };
      return new Response(await request.text(), { status: 201, statusText: 'Made', headers });
    }
    const [client, server] = Object.values(new WebSocketPair());
    if (pathname === '/plain') {
      server.accept();
      server.addEventListener('message', (e) => server.send(`plain ${e.data}`));
      server.addEventListener('close', (e) => this.log.push([e.code, e.reason]));
    } else {
      this.ctx.acceptWebSocket(server, [pathname, 'all']);
      this.ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair('ping', 'pong'));
      server.serializeAttachment({ since: new Date(5) });
    }
    server.send('welcome');
    return new Response(null, { status: 101, webSocket: client });
  }

  webSocketMessage(ws, message) {
    if (message === 'bye') return ws.close(4000, 'as you wish');
    const { ctx } = this;
    const counts = [ctx.getWebSockets().length, ctx.getWebSockets('/a').length, ctx.getWebSockets().includes(ws)];
    const answered = ctx.getWebSocketAutoResponseTimestamp(ws) !== null;
    ws.send(show([message, ws.deserializeAttachment(), ctx.getTags(ws), counts, answered, this.log]));
  }

  webSocketClose(ws, code, reason, clean) {
    this.log.push([code, reason, clean, ws.readyState, this.ctx.getWebSockets().includes(ws), ws.deserializeAttachment()]);
  }

  async alarm({ retryCount, isRetry }) {
    const { storage } = this.ctx;
    const runs = [...(storage.kv.get('runs') ?? []), [retryCount, isRetry, await storage.getAlarm()]];
    storage.kv.put('runs', runs);
    await storage.sync();
    if (runs.length === 1) throw new Error('the first run fails');
    if (runs.length === 2) await storage.setAlarm(Date.now());
  }
}

export class Slow extends DurableObject {
  log = [];

  constructor(ctx, env) {
    super(ctx, env);
    if (ctx.id.name === 'broken') throw new RangeError('no start');
    for (const ms of [30, 1]) ctx.blockConcurrencyWhile(async () => this.log.push(`begin ${ms}`) && this.log.push(await sleep(ms)));
    this.log.push('constructed');
  }

  async read() {
    return [this.log, await tried(() => this.ctx.storage.setAlarm(1))];
  }
}

export class Unbound extends Probe {}

export default {
  async fetch(_request, env, ctx) {
    const lines = [];
    const add = (name, scenario) => {
      const id = crypto.randomUUID();
      const fresh = () => env.PROBE.getByName(id);
      const result = Promise.race([tried(() => scenario(fresh(), { env, fresh, id, exports: ctx.exports })), sleep(25_000)]);
      lines.push(result.then((all) => [all].flat().map((one, n) => `${name} ${n}: ${show(one)}\n`)));
    };
    for (const name in inside) if (name[0] !== '_') add(name, (stub) => stub.run(name));
    for (const name in outside) add(name, outside[name]);
    return new Response((await Promise.all(lines)).flat().join(''));
  },
};
