// argon2.txt is the output of Node.js 22 with argon2 0.45.3 and @node-rs/argon2 2.2.2.
const argon2 = require('argon2');
const rust = require('@node-rs/argon2');

const salt = Buffer.from('sixteen bytes ok');
const secret = Buffer.from('pepper');
const fails = (promise) => promise.then(String, () => 'fails');

async function main() {
  console.log(await argon2.hash('é', { salt }));
  for (const type of [argon2.argon2d, argon2.argon2i, argon2.argon2id]) {
    for (const version of [0x10, 0x13]) {
      const options = { type, version, salt, secret, memoryCost: 1611, timeCost: 2, parallelism: 3, hashLength: 65 + type * 31 };
      const stored = await argon2.hash('a', { ...options, associatedData: Buffer.from('data') });
      console.log(stored, await argon2.verify(stored, 'a', { secret }), await argon2.verify(stored, 'a'));
    }
  }
  const small = { memoryCost: 64, timeCost: 1 };
  const [one, other] = await Promise.all([argon2.hash('a', small), argon2.hash(Buffer.from('a'), small)]);
  console.log(one === other, await argon2.verify(other, 'a'), await argon2.verify(one, 'b'), await rust.verify(one, 'a'));
  console.log(argon2.needsRehash(one), argon2.needsRehash(one, small));
  console.log((await argon2.hash('', { ...small, salt, raw: true })).toString('hex'));
  for (const stored of ['$2b$10$abc', '', 'plain', undefined, one.slice(0, 30)]) console.log(await fails(argon2.verify(stored, 'a')));
  for (const password of [undefined, null, 5]) console.log(await fails(argon2.verify(one, password)));
  for (const wrong of [{ salt: secret }, { memoryCost: 8 }, { timeCost: 0 }, { hashLength: 3 }]) {
    console.log(await fails(argon2.hash('a', { ...small, ...wrong })));
  }
  console.log(await rust.hash('a', { salt }));
  const stored = rust.hashSync('a', { salt, secret, algorithm: 1, version: 0, outputLen: 16, ...small });
  console.log(stored, rust.verifySync(stored, 'a', { secret }), rust.verifySync(Buffer.from(stored), 'a'));
  console.log(JSON.stringify(rust.parseOptions(stored)), rust.hashRawSync('a', { salt, ...small }).toString('hex'));
}

main();
