import packageOf from 'wasmatrix:bcrypt';

test('bcrypt accepts a hash of bcryptjs, and lets timers run meanwhile', async () => {
  const bcrypt = packageOf('bcryptjs', 2);
  let ticks = 0;
  setInterval(() => ticks++, 0);
  assert.ok(await bcrypt.compare('secret', '$2b$10$abcdefghijklmnopqrstuuqflPDzB6gcMhKa1rZqKiun2YGL5sa2u'));
  assert.ok(ticks > 10);
  const [one, other] = [bcrypt.hashSync('a', 4), bcrypt.hashSync('a', 4)];
  assert.deepEqual([one.slice(0, 7), one === other, bcrypt.compareSync('a', one), bcrypt.compareSync('b', one)], ['$2a$04$', false, true, false]);
  await assert.rejects(bcrypt.compare(undefined, one), /Illegal arguments: undefined, string/);
});
