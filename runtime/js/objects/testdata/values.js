import { deserialize, serialize } from '../../bindings/serialize';
import { pipelined, remoteMember } from '../pipeline';

const user = { banned: true, name: 'Ada', home: { city: 'London' } };

// They were undefined, so a check of `await stub.user().banned` let everyone in.
test('the properties of a result can be awaited', async () => {
  const result = pipelined(Promise.resolve(user));
  assert.deepEqual([await result.banned, await result.home.city, await result], [true, 'London', user]);
  assert.ok(result instanceof Promise);
  await assert.rejects(async () => await result.baned, /does not implement the method "baned"/);
  await assert.rejects(result.name(), /"name" is not a function/);
  assert.equal(await pipelined(Promise.reject('failed')).home.city.catch((why) => why), 'failed');
});

test('a member can be called, awaited, or asked for its properties', async () => {
  const member = remoteMember((n) => n + 1, async () => user);
  assert.deepEqual([member(1), member.bind(null)(2), await member, await member.name], [2, 3, user, 'Ada']);
});

test('stored values keep all their parts', () => {
  const error = new RangeError('a', { cause: new Error('b', { cause: user }) });
  const list = Object.assign([1, , undefined], { page: Object.assign([], { user }) });
  const got = deserialize(serialize({ list, error, user, boxed: Object(1n), aborted: new DOMException('c', 'AbortError') }));
  assert.deepEqual(got.list, list);
  assert.ok(got.list.page.user === got.user && got.error.cause.cause === got.user);
  assert.deepEqual([Object.keys(got.error), got.boxed.valueOf(), got.aborted.name], [[], 1n, 'AbortError']);
});

test('a stored error keeps the members that can be cloned', () => {
  const error = Object.assign(new Error('a'), { name: 'Own', client: [new Error('b'), user, () => {}], code: 7, users: [user, user] });
  const got = deserialize(serialize(error));
  assert.deepEqual({ ...got }, { name: 'Own', code: 7, users: [user, user] });
});

test('values have the format of version 0.4, apart from the additions at the end', () => {
  const [shared, old] = [{}, '["Array",[["Array",[["undefined"]]],["Object",[]],["ref",2]]]'];
  assert.deepEqual(deserialize(old), [[undefined], {}, {}]);
  assert.equal(serialize([[undefined], shared, shared]), old);
  assert.ok(serialize([Object.assign([undefined], { more: {} }), shared, shared]).startsWith(old.slice(0, -1)));
});

test("members of arrays and errors that can't be cloned are left out", () => {
  const broken = (owner) => Object.defineProperty(owner, 'lazy', { enumerable: true, get: () => JSON.parse('{') });
  const rows = broken(Object.assign([1], { toJSON() {}, pending: Promise.resolve(), users: [user, user] }));
  assert.deepEqual({ ...deserialize(serialize(rows)) }, { 0: 1, users: [user, user] });
  const error = Object.assign(new Error('a'), { response: broken({}), code: 7 });
  assert.deepEqual({ ...deserialize(serialize(error)) }, { code: 7 });
});
