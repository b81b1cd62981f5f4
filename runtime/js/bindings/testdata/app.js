import { DatabaseSync } from 'node:sqlite';
import { database, job } from 'wasmatrix:app';

test('a job exists only if its transaction commits', async ({ DB }) => {
  await assert.rejects(DB.batch([job('mail', 1), DB.prepare('SELECT * FROM none')]), /no such table/);
  await DB.batch([DB.prepare('SELECT 1'), job('mail', 2)]);
  const db = new DatabaseSync('a.db');
  assert.throws(() => job('mail', 3).run(), /0 open transactions/);
  for (const end of ['ROLLBACK', 'COMMIT']) {
    db.exec('BEGIN IMMEDIATE');
    job('mail', end, { contentType: 'text' }).run();
    db.exec(end);
  }
  assert.deepEqual(await DB.prepare('SELECT CAST(data AS TEXT) FROM wasmatrix_jobs').raw(), [['2'], ['COMMIT']]);
});

test('a database by name needs its permission', () => assert.rejects(database('other').exec('SELECT 1'), /sql:database:other/));

test('a rate limiter counts each key', async ({ LIMITER }) => {
  const results = await Promise.all([...'aaaaab'].map(async (key) => (await LIMITER.limit({ key })).success));
  // A period may end between two calls.
  assert.deepEqual([results[0], results[1], results.includes(false), results[5]], [true, true, true, true]);
});

test('an absent product says so', ({ IMAGES }) => assert.throws(() => IMAGES.input(), /lacks Cloudflare Images.*--without IMAGES/));
