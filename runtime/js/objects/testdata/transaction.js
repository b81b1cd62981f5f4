// An object answers a waiting caller from within a transaction, which then ends in some way.
export class Tested {
  told = Promise.withResolvers();

  constructor(ctx, env) {
    Object.assign(this, { ctx, env });
  }

  poll() {
    return this.told.promise;
  }

  tell(value) {
    this.told.resolve(value);
  }

  read() {
    return this.ctx.storage.get('a');
  }

  save(way, end) {
    return this.ctx.storage.transaction(async (txn) => {
      await (way === 'reading' ? txn.get('a') : txn.put('a', 1));
      this.tell(way === 'stream' ? new ReadableStream({ pull: (stream) => stream.close() }) : 'saved');
      this.ctx.getWebSockets()[0].send('saved');
      const witness = this.env.OBJECTS.getByName(`witness of ${way} ${end}`);
      await (end === 'await' ? witness.poll() : witness.read());
      if (end === 'abort') this.ctx.abort();
      if (end === 'rollback') txn.rollback();
    });
  }

  fetch() {
    const [client, server] = Object.values(new WebSocketPair());
    this.ctx.acceptWebSocket(server);
    return new Response(null, { status: 101, webSocket: client });
  }
}

export default {
  async fetch(request, env) {
    const [way, end] = request.url.split('/').slice(3);
    const stub = () => env.OBJECTS.getByName(request.url);
    const { webSocket } = await stub().fetch('http://a/', { headers: { upgrade: 'websocket' } });
    webSocket.accept();
    const news =
      way === 'frame' ? new Promise((onmessage, onclose) => Object.assign(webSocket, { onmessage, onclose })) : stub().poll();
    const heard = news.then(() => env.OBJECTS.getByName(`witness of ${way} ${end}`).tell());
    const [{ status }] = await Promise.allSettled([heard, stub().save(way, end)]);
    return new Response(`${status === 'fulfilled' ? 'saved' : 'failed'} ${await stub().read()}`);
  },
};
