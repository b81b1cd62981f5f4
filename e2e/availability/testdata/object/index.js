// One object stores all items.
import { DurableObject } from 'cloudflare:workers';

export class Items extends DurableObject {
  fetch({ method, url }) {
    const id = url.split('/').pop();
    if (method === 'POST') this.ctx.storage.kv.put(id, id);
    return new Response(null, { status: this.ctx.storage.kv.get(id) === id ? 200 : 404 });
  }
}

const failure = (error) => new Response(`${error}`, { status: 500 });

export default {
  fetch: (request, { ITEMS }) => ITEMS.getByName('all').fetch(request).catch(failure),
};
