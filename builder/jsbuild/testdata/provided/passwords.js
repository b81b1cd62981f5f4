// passwords.txt is the output of Node.js 24 with the packages of ../passwords/package.json. These are
// the calls of ../passwords/compare.js that once differed in ways that apps notice.
const [bcrypt, bcryptjs, argon2, rust] = [require('bcrypt'), require('bcryptjs'), require('argon2'), require('@node-rs/argon2')];

const salt = '$2b$04$abcdefghijklmnopqrstuu';
const old = bcrypt.hashSync('a', salt);
const cheap = { memoryCost: 32, timeCost: 1, parallelism: 1, salt: Buffer.from('sixteen bytes ok') };
const stored = rust.hashSync('a', cheap);

const calls = [
  () => bcrypt.compare('a', `${old}\0`),
  () => bcrypt.compare('a', old, 'no function'),
  () => bcrypt.genSaltSync(260).slice(0, 7),
  () => bcrypt.genSaltSync(4, 'y'),
  () => bcrypt.getRounds('plain'),
  () => bcrypt.hash('a'.repeat(260), salt.replace('2b', '2a')),
  () => bcrypt.compare(5, old).catch((error) => error.message),
  () => new Promise((resolve) => bcrypt.compare('a', old, (...results) => resolve(results.map(String)))),
  () => new Promise((resolve) => (bcrypt.compare(null, old, () => resolve('callback')), setImmediate(resolve, 'immediate'))),
  () => bcryptjs.hash('', salt.replace('2b', '2')),
  () => bcryptjs.hash(`${'a'.repeat(71)}😀`, salt),
  () => bcryptjs.compare('a', old.replace('$04$', '$xx$')),
  () => bcryptjs.genSalt('10'),
  () => bcryptjs.getSalt('short'),
  () => argon2.verify(stored, [97]),
  () => argon2.verify(stored, { type: 'Buffer', data: [97] }),
  () => argon2.verify(stored.replace('v=19', 'v=20'), 'a'),
  () => argon2.verify(`${stored}\n`, 'a'),
  () => argon2.hash('a', { ...cheap, timeCost: '2' }),
  () => argon2.needsRehash('$2b$10$abc'),
  () => {
    const password = Buffer.from('a');
    const result = argon2.verify(stored, password);
    password.fill(0);
    return result;
  },
  () => rust.verify(stored, null),
  () => rust.hash(5),
  () => rust.verify(stored.replace('m=32', 'm=032'), 'a'),
];

async function main() {
  for (const call of calls) {
    try {
      console.log(await Promise.resolve(call()).then(String, () => 'rejects'));
    } catch {
      console.log('throws');
    }
  }
}

main();
