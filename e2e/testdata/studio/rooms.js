import { DurableObject } from 'cloudflare:workers';

// One engine serializes these values, and another one must read them.
function sample(name) {
  const value = {
    text: `Zoë 🎨 ${name}`,
    date: new Date(1e12),
    map: new Map([[2n ** 70n, new Set([1.5, null])]]),
    bytes: new Uint16Array([1, 65535]),
    pattern: /a+/giu,
  };
  value.self = value;
  return value;
}

const describe = (v) =>
  [v.text, v.date.getTime(), [...v.map.get(2n ** 70n)], v.bytes, v.pattern, v.self === v].join();

export class Room extends DurableObject {
  async store(name, value) {
    this.ctx.storage.sql.exec('CREATE TABLE IF NOT EXISTS names (name TEXT)');
    this.ctx.storage.sql.exec('INSERT INTO names VALUES (?)', name);
    await this.ctx.storage.put(name, value);
    console.log(`stored rooms/${name}`);
    return 'stored';
  }

  async load(name, value) {
    if (!this.ctx.storage.sql.exec('SELECT 1 FROM names WHERE name = ?', name).toArray().length) return 'no row';
    const stored = describe(await this.ctx.storage.get(name));
    return stored === describe(value) ? 'intact' : stored;
  }

  async arm() {
    await this.ctx.storage.setAlarm(Date.now() + 1000);
    return 'armed';
  }

  async alarm() {
    await this.ctx.storage.put('rang', Date.now());
    await this.arm();
  }

  async rangSince(time) {
    return String((await this.ctx.storage.get('rang')) > Number(time));
  }

  version() {
    return this.env.VERSION;
  }
}

export default {
  async fetch(request, env) {
    const [, , verb, name] = new URL(request.url).pathname.split('/');
    return new Response(await env.ROOM.getByName('lobby')[verb](name, sample(name)));
  },
};
