// An object writes, and then tells the world in one way.
export class Tested {
  constructor(ctx, env) {
    Object.assign(this, { ctx, env });
  }

  act(way) {
    this.ctx.storage.kv.put('a', 1);
    console.log('written');
    if (way === 'error') throw new Error('thrown');
    if (way === 'chunk') this.stream.enqueue(new Uint8Array(1));
    if (way === 'end') this.stream.close();
    if (way === 'frame') this.ctx.getWebSockets()[0].send('a');
    if (way === 'close') this.ctx.getWebSockets()[0].close();
    if (way === 'auto') this.ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair('ping', 'pong'));
    if (way === 'request') fetch(this.env.OUTSIDE, { method: 'POST' });
    if (way === 'key') this.env.KV.put('a', 'b');
    if (way === 'call') this.env.OBJECTS.getByName('other').remember(true);
  }

  remember(more) {
    return (this.remembered ||= more);
  }

  webSocketMessage() {}

  open() {
    return new ReadableStream({ start: (stream) => void (this.stream = stream) });
  }

  fetch() {
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server);
    return new Response(null, { status: 101, webSocket: client });
  }
}

async function until(f) {
  while (!(await f())) await scheduler.wait(20);
}

export default {
  async fetch(request, env) {
    const way = request.url.split('/').pop();
    const stub = env.OBJECTS.getByName(way);
    const [stream, { webSocket }] = [await stub.open(), await stub.fetch('http://a/', { headers: { upgrade: 'websocket' } })];
    webSocket.accept();
    const acted = stub.act(way).catch(() => {});
    const watchers = {
      read: () => stub.remember(),
      chunk: () => stream.getReader().read(),
      end: () => stream.getReader().read(),
      frame: () => new Promise((resolve) => (webSocket.onmessage = resolve)),
      close: () => new Promise((resolve) => (webSocket.onclose = resolve)),
      auto() {
        setInterval(() => webSocket.send('ping'), 20);
        return this.frame();
      },
      request: () => until(async () => (await fetch(env.OUTSIDE)).json()),
      key: () => until(() => env.KV.get('a')),
      call: () => until(() => env.OBJECTS.getByName('other').remember()),
    };
    await (watchers[way]?.() ?? acted);
    return new Response(way);
  },
};
