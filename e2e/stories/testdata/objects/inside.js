// These run in an object, and get its storage. Those that begin with _ are steps of outside.js.
import { kind, sleep, tried } from './tools.js';

async function each(list, f) {
  const all = [];
  for (const one of list) all.push(await tried(() => f(one)));
  return all;
}

const steps = (...list) => each(list, (f) => f());

export const inside = {
  _user: () => ({ home: { city: 'London' } }),

  keys: (s) =>
    steps(
      () => s.get('a'),
      () => s.delete('a'),
      () => s.list(),
      () => s.put({ b: 1, a: [1n, new Date(1), /x/g, NaN], c: undefined, 7: new Map([[1, new Uint16Array([2])]]) }),
      () => s.get(['c', 'b', 'a', '7']),
      () => s.get(7),
      () => s.put('x'),
      () => kind(() => s.put('x', () => {})),
      () => s.put('x', new (class { y = '\ud800\0'; })()),
      () => s.kv.get('x'),
      () => s.kv.put('u', undefined),
      () => [...s.kv.list({ prefix: 'u' })],
      () => s.delete(['a', 'a', 'none', 'b']),
    ),

  async lists(s) {
    for (const key of ['', 'a', 'a\0', 'a\0b', 'ab', 'a\uffff', 'a😀', 'b', '10', '9']) s.put(key, 1);
    const options = [
      ...[{}, { prefix: 'a' }, { start: 'ab' }, { startAfter: 'a' }, { end: 'ab' }, { end: '' }, { start: 'b', end: 'a' }],
      ...[{ reverse: true, limit: 2 }, { prefix: 'a', start: 'ab', end: 'z', reverse: true }, { prefix: 'a\0' }],
      ...[{ limit: 0 }, { start: 'a', startAfter: 'a' }],
    ];
    return each(options, async (o) => [...(await s.list(o)).keys()]);
  },

  bindings: ({ sql }) =>
    each([1, 1.5, 2 ** 53, NaN, 'é', '', null, undefined, true, 5n, new Uint8Array([1]), new ArrayBuffer(0), [1, 2], {}], (v) =>
      sql.exec('SELECT ?1 AS v, typeof(?1) AS t', v).one(),
    ),

  numbers: ({ sql }) => each(['SELECT $2, $1, $2', 'SELECT ?2, ?1', 'SELECT $1, :3'], (text) => [...sql.exec(text, 'a', 'b').raw()]),

  statements: ({ sql }) =>
    each(
      [
        'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT NOT NULL UNIQUE); SELECT 1, 1, "text"',
        "INSERT INTO t (v) VALUES ('a'), ('b') RETURNING *",
        "INSERT INTO t (v) VALUES ('a')",
        "INSERT INTO t (v) VALUES ('c'); INSERT INTO t (v) VALUES (NULL)",
        'DELETE FROM t ORDER BY id LIMIT 1',
        'SELECT *, last_insert_rowid(), changes() FROM t',
        ...['SELECT 9007199254740993', 'SELECT nope', 'SELEC', 'SELECT * FROM nope', 'SELECT ?', ' ', 'PRAGMA foreign_keys'],
        ...['PRAGMA user_version = 1', 'CREATE TABLE _cf_x (a)', 'CREATE TEMP TABLE x (a)', "ATTACH '' AS x"],
      ],
      (text) => [...sql.exec(text).raw()],
    ),

  transactions: (s) =>
    steps(
      () => kind(() => s.sql.exec('BEGIN')),
      () => s.transactionSync(() => [s.kv.put('a', 1), void tried(() => s.transactionSync(() => s.kv.put('b', 1).fail))]),
      () => s.transaction(async (t) => [await t.put('c', 1), await sleep(5), t.rollback(), await tried(() => t.get('c'))]),
      () => s.transaction(async (t) => [await t.setAlarm(2e12), await Promise.reject(new Error('undone'))]),
      () => s.transaction(async (t) => [await t.put('d', 1), await kind(() => s.deleteAll())]),
      () => Promise.all([1, 2].map(() => s.transaction(async (t) => t.put('d', (await t.get('d')) + (await sleep(5)))))),
      () => s.list(),
      () => s.getAlarm(),
    ),

  async deleteAll(s) {
    s.sql.exec(`CREATE TABLE p (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE c (p REFERENCES p ON DELETE RESTRICT);
      INSERT INTO p VALUES (1); INSERT INTO c VALUES (1); CREATE VIRTUAL TABLE "f""" USING fts5(x); CREATE VIEW v AS SELECT 1`);
    await Promise.all([s.put('a', 1), s.setAlarm(2e12), s.deleteAll(), s.put('b', 2), s.sync()]);
    const left = "SELECT name FROM sqlite_schema WHERE name NOT GLOB '_*' AND name NOT GLOB 'sqlite*'";
    return [await s.list(), await s.getAlarm(), s.sql.exec(left).toArray()];
  },

  alarmTimes: (s) => each([new Date(2e12 + 1), 3e12, 0], async (time) => (await s.setAlarm(time)) ?? s.getAlarm()),

  async sections() {
    const { log, ctx } = this;
    const outer = sleep(1).then(() => log.push('timer'));
    const result = await ctx.blockConcurrencyWhile(async () => {
      await sleep(20);
      await ctx.blockConcurrencyWhile(async () => log.push('nested'));
      return log.push('section');
    });
    await outer;
    return [result, log];
  },

  _list: (s) => s.list(),
  _alarm: async (s, set) => (set ? s.setAlarm(Date.now() + 10) : [s.kv.get('runs'), await s.getAlarm()]),
  _add: async (s) => s.put('n', ((await s.get('n')) ?? 0) + 1),
  _response: async (_, request) => new Response(`${request.url} ${await request.text()}`, { status: 202 }),
  _stream: (_, stream) => stream.pipeThrough(new TransformStream()),

  _name() {
    return [this.ctx.id.name, `${this.ctx.id}`];
  },

  async _fail(s, how) {
    await Promise.all([s.put('before', 1), s.sync()]);
    s.put('last', 1);
    this.log.push('remembered');
    if (how === 'binding') this.env.KV.put(`${this.ctx.id}`, 'leaked');
    if (how === 'abort' || how === 'binding') this.ctx.abort('enough');
    if (how === 'section') await this.ctx.blockConcurrencyWhile(() => sleep(5).then(() => Promise.reject(new Error('inside'))));
    if (how === 'rollback') s.sql.exec('CREATE TABLE t (a NOT NULL); INSERT OR ROLLBACK INTO t VALUES (NULL)');
    throw Object.assign(new TypeError('thrown'), { code: 7 });
  },
};
