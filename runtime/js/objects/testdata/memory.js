// An object writes, and then runs out of memory in some way.
const fill = (list) => {
  for (;;) list.push(new Uint8Array(1 << 18));
};

export class Tested {
  count = 0;
  kept = [];

  constructor(ctx) {
    this.kv = ctx.storage.kv;
  }

  add() {
    this.kv.put('count', ++this.count);
  }

  state() {
    return `${this.count} in memory, ${this.kv.get('count')} stored`;
  }

  async act(way) {
    if (way === 'timer') return new Promise(() => setTimeout(() => fill([this.add()])));
    this.add();
    if (way === 'buffers') fill(this.kept);
    if (way === 'local') fill([]);
    if (way === 'promise') await new Promise(() => Promise.try(fill, []));
    if (way === 'null') throw null;
    await Promise.try(() => fill(way === 'freed' ? [] : this.kept)).catch(() => {});
    while (way === 'crumbs') this.kept = { next: this.kept };
  }
}

export default {
  async fetch(request, env) {
    const way = request.url.split('/').pop();
    const stub = () => env.OBJECTS.getByName(way);
    await stub().add();
    const [{ reason }] = await Promise.allSettled([stub().act(way)]);
    const reset = reason?.durableObjectReset && reason.message.includes('out of memory');
    return new Response(`${reset ? 'reset' : 'not reset'}, ${await stub().state()}`);
  },
};
