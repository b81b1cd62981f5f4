// These run in the Worker, and get a stub.
import { connect, kind, sleep, tried, until } from './tools.js';

const text = async (response) => (await response).text();
const streamOf = (content) => new Response(content).body.pipeThrough(new TransformStream());

/** Returns what a failure leaves of a stub, of the object's memory, and of its data. */
const failure =
  (how, describe = tried) =>
  async (stub, { fresh, env }) => [
    await describe(() => stub.run('_fail', how)),
    await kind(() => stub.echo('works')),
    await fresh().notes,
    await fresh().run('_list'),
    await env.KV.get(`${stub.id}`),
  ];

export const outside = {
  async ids(stub, { env: { PROBE, SLOW }, id }) {
    const [name, seen] = await stub.run('_name');
    return [
      [name === id, seen === `${stub.id}`, seen.length, Object.keys(stub).sort()],
      [PROBE.idFromString(seen.toUpperCase()).equals(stub.id), PROBE.idFromString(seen).name, SLOW.idFromName(id).equals(stub.id)],
      (await PROBE.get(PROBE.newUniqueId()).run('_name'))[0],
      await tried(() => PROBE.idFromString('x')),
      await tried(() => SLOW.idFromString(seen)),
      await kind(() => PROBE.get('name')),
    ];
  },

  async values(stub) {
    const cycle = {};
    cycle.self = cycle;
    const [copy, again, headers, error] = await stub.echo(cycle, cycle, new Headers({ a: 'b' }), new RangeError('e'));
    return [
      await stub.echo(undefined, null, 1n, new Set([new Date(2)]), new Float64Array([0.5]), new ArrayBuffer(1)),
      [copy === again, copy.self === copy, [...headers], error instanceof RangeError, error.message],
      (await stub.echo(new Uint8Array(3 << 20)))[0].length,
      await kind(() => stub.echo(new (class Own {})())),
      await text(stub.run('_response', new Request('http://x/', { method: 'PUT', body: 'sent' }))),
      await text(new Response(await stub.run('_stream', streamOf('streamed')))),
    ];
  },

  members: (stub) => Promise.all([() => stub.nope(), () => stub.log, () => stub.env, () => stub.alarm(), () => stub.notes].map(tried)),

  pipelining: async (stub) => [await kind(() => stub.echo().nope), await stub.run('_user').home.city],

  async order(stub) {
    const sizes = Array.from({ length: 50 }, (_, n) => (n % 7 === 0 ? 100_000 : 0));
    const places = await Promise.all(sizes.map((size, n) => stub.note(n, 'x'.repeat(size))));
    return places.every((place, n) => place === n + 1);
  },

  async counter(stub, { fresh }) {
    await Promise.all(Array.from({ length: 50 }, () => fresh().run('_add')));
    return stub.run('_list');
  },

  async fetch(stub) {
    const describe = async (r) => [r.status, r.statusText, r.url, r.redirected, r.headers.get('x-got'), await r.text()];
    const init = { method: 'POST', body: 'é', headers: { 'x-sent': '1' } };
    return [
      await describe(await stub.fetch('http://object/?q', init)),
      await describe(await stub.fetch('http://object/moved', init)),
      (await stub.fetch('http://object/moved', { redirect: 'manual' })).status,
      (await text(stub.fetch('http://object/stream', { method: 'POST', body: streamOf('x'.repeat(1e6)) }))).length,
      await kind(() => stub.fetch('http://object/', { signal: AbortSignal.abort() })),
    ];
  },

  thrown: failure('throw'),
  aborted: failure('abort'),
  abortedBeforeBinding: failure('binding'),
  failedSection: failure('section'),
  rolledBack: failure('rollback', kind),

  constructors: (_, { env, id }) => Promise.all([id, 'broken'].map((name) => tried(() => env.SLOW.getByName(name).read()))),

  async alarms(stub) {
    await stub.run('_alarm', true);
    await until(async () => (await stub.run('_alarm'))[0]?.length === 3);
    return stub.run('_alarm');
  },

  async plainSocket(stub) {
    const [next, ws] = await connect(stub, '/plain');
    return [await next(), await next('hi'), ws.close(3000, 'done'), await next(), await stub.notes];
  },

  async sockets(stub) {
    const [[a, ws], [b]] = [await connect(stub, '/a'), await connect(stub, '/b')];
    const all = [await a(), await b(), await a('ping'), await a('hi'), await b(new Uint8Array([1]))];
    ws.close(3000, 'done');
    await until(async () => (await stub.notes).length > 0);
    return [...all, await b('alone'), await b('bye')];
  },

  async hibernation(stub) {
    const [next] = await connect(stub, '/a');
    await stub.note('forgotten');
    await sleep(13_000);
    return [await next(), await next('ping'), await next('awake')];
  },

  exports: (_, { exports, id, env }) => Promise.all([exports.Unbound.getByName(id).note(), exports.Probe.idFromName(id).equals(env.PROBE.idFromName(id))]),

  async services(_, { env: { CALLEE, ADMIN, FOREIGN }, id }) {
    return [
      await text(CALLEE.fetch('https://any.example/path', { method: 'PUT', body: 'b' })),
      await text(ADMIN.fetch('http://x/', { method: 'PUT', body: streamOf('through') })),
      [await CALLEE.sum(1, 2), await ADMIN.role(), await ADMIN.add(id), await FOREIGN.getByName(id).add()],
      await tried(() => CALLEE.role()),
      await (await connect(CALLEE, '/'))[0]('direct'),
      await (await connect(ADMIN, '/'))[0]('passed on'),
    ];
  },
};
