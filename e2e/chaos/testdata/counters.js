// Counters in Durable Objects. A request is "OBJECT add TOKEN", "OBJECT get" or "OBJECT list". They
// answer from memory, so a second copy of an object would show.
import { DurableObject } from 'cloudflare:workers';

export class Counter extends DurableObject {
  storage = this.ctx.storage;
  count = this.storage.sql.exec('CREATE TABLE IF NOT EXISTS tokens (token); SELECT count(*) AS n FROM tokens').one().n;
  rung = this.storage.kv.get('rung') ?? 0;

  // Only an alarm sets the next one while it is behind, so one lost alarm stops them all.
  add(token) {
    if (this.rung === this.count++) this.storage.setAlarm(Date.now() + 300);
    this.storage.sql.exec('INSERT INTO tokens VALUES (?)', token);
    return this.get();
  }

  async alarm() {
    const seen = this.count;
    await new Promise((resolve) => setTimeout(resolve, 100));
    this.storage.kv.put('rung', (this.rung = seen));
    if (this.count > seen) this.storage.setAlarm(Date.now() + 300);
  }

  get() {
    return `${this.count} ${this.rung}`;
  }

  list() {
    return [...this.storage.sql.exec('SELECT token FROM tokens ORDER BY rowid').raw()].join(' ');
  }
}

export default {
  async fetch(request, env) {
    const [name, method = 'get', token] = (await request.text()).split(' ');
    return new Response(`${await env.COUNTERS.getByName(name)[method](token)}\n`);
  },
};
