import packageOf from 'wasmatrix:argon2';

test('the host refuses settings that Argon2 lacks, or that would never end', async () => {
  const { hash } = packageOf('argon2', 0);
  await assert.rejects(hash('a', { type: 3, memoryCost: 64, raw: true }), /no type 3/);
  await assert.rejects(hash('a', { timeCost: 2 ** 24, memoryCost: 64 }), /time cost of at most/);
  await assert.rejects(hash('a', { parallelism: 9, memoryCost: 64 }), /8 times the parallelism/);
});
