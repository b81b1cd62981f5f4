// Calls the packages for passwords with all kinds of values, and prints one line for each call. The
// test runs it in Node.js, too, and compares the lines. No call here may be costly.

const packages = {
  bcrypt: require('bcrypt'),
  bcryptjs: require('bcryptjs'),
  argon2: require('argon2'),
  '@node-rs/argon2': require('@node-rs/argon2'),
};

const anything = {
  undefined: undefined,
  null: null,
  true: true,
  false: false,
  zero: 0,
  four: 4,
  fraction: 4.5,
  empty: '',
  digit: '4',
  text: 'a',
  NUL: 'a\0b',
  surrogate: 'a\ud800',
  'pair at 72': `${'a'.repeat(71)}😀`,
  '255 bytes': `${'é'.repeat(127)}a`,
  '260 bytes': 'abcd'.repeat(65),
  huge: `${'é'.repeat(3e6)}\udc00abc`,
  'empty array': [],
  array: [97],
  'mixed array': ['97', null, {}, 353],
  object: {},
  'object with length': { length: 2, 0: 97 },
  'object with odd length': { length: 'x' },
  'JSON of a buffer': { type: 'Buffer', data: [97] },
  'object without methods': { toString: 1, valueOf: 1 },
  buffer: Buffer.from('a'),
};
const largeNumbers = { negative: -1, 32: 32, 260: 260, '2^32+5': 2 ** 32 + 5, '1e21': 1e21 };

const edits = (text, all) => Object.fromEntries(all.map(([from, to]) => [JSON.stringify(`${from} to ${to}`).slice(1, -1), text.replace(from, () => to)]));

const bcryptSalt = '$2b$04$abcdefghijklmnopqrstuu';
const bcryptHash = packages.bcrypt.hashSync('a', bcryptSalt);
const bcryptEdits = [
  ...['$2a$', '$2y$', '$2x$', '$2$', '$3b$', '2b$'].map((to) => ['$2b$', to]),
  ...['$03$', '$32$', '$99$', '$4$', '$xx$', '$-4$', '$04x', '$$'].map((to) => ['$04$', to]),
  ...['', '!', 'é', '\0', '\n'].map((to) => ['k', to]),
  ...['\0', '\0x', '\n', ' ', 'x'].map((to) => [/$/, to]),
  ['uu', 'uv'],
  [/.$/, ''],
  [/^/, ' '],
];

const argon2Salt = Buffer.from('sixteen bytes ok');
const cheap = { memoryCost: 32, timeCost: 1, parallelism: 1, salt: argon2Salt };
const argon2Hash = packages['@node-rs/argon2'].hashSync('a', cheap);
const argon2Edits = [
  ...['argon2i', 'argon2', 'Argon2id', 'scrypt', 'a b', ''].map((to) => ['argon2id', to]),
  ...['', '$v=16', '$v=0', '$v=20', '$v=019', '$v=x', '$v=4294967315'].map((to) => ['$v=19', to]),
  ...['m=0', 'm=7', 'm=032', 'm=32.0', 'm=0x20', 'm=+32', 'm=x', 'm=', 'm', 'm=4294967328', 'm=8,m=32', 'x=32'].map((to) => ['m=32', to]),
  ...['t=0', 't=1.5', 't=1e0', 't=4294967297'].map((to) => ['t=1', to]),
  ...['p=0', 'p=5', 'p=16777216', 'p=1,data=YQ', 'p=1,data=12', 'p=1,keyid=YQ', 'p=1,', 'p=1,x= '].map((to) => ['p=1', to]),
  ['t=1,p=1', 'p=1,t=1'],
  ['$m=32,t=1,p=1', ''],
  ...['', 'c2l4', 'c2l4dGVlbiBieXRlcyBvaw==', 'c2l4dGVlbiBieXRlcyBvax', 'c2l4.dGVlbiBieXRlcyBvaw'].map((to) => ['c2l4dGVlbiBieXRlcyBvaw', to]),
  ...['=', '\n', ' ', '\0', '$', '$x', 'A', 'AA', '-', '_'].map((to) => [/$/, to]),
  ...['', '$', '$AAAA', '$AAAAAAAA'].map((to) => [/\$[^$]*$/, to]),
];

const show = (value) => (Buffer.isBuffer(value) ? value.toString('hex') : typeof value === 'number' ? `${value}` : JSON.stringify(value));

/** Says how a call ends. A call gets a callback, which it needn't use. */
function outcomeOf(call) {
  return new Promise((resolve) => {
    let hasReturned = false;
    const callback = (error, value) => resolve(`${hasReturned ? '' : 'at once '}${error ? 'passes an error' : `${error}, ${show(value)}`}`);
    try {
      const result = call(callback);
      hasReturned = true;
      if (result instanceof Promise) result.then((value) => resolve(`resolves ${show(value)}`), () => resolve('rejects'));
      else if (result !== undefined || call.length === 0) resolve(`returns ${show(result)}`);
    } catch {
      resolve('throws');
    }
  });
}

async function each(title, values, call) {
  for (const [name, value] of Object.entries(values)) {
    const outcome = await outcomeOf(call.length === 2 ? (done) => call(value, done) : () => call(value));
    // Random salts differ.
    const random = /(\$2b\$[\d.]+\$)(?!abcdefghij)[./\w]+|\$(?!c2l4)[\w+/]{22}\$[\w+/]{43}/;
    console.log(`${title} ${name}\t${outcome.replace(random, (all, start = '') => `${start}(${all.length})`).slice(0, 200)}`);
  }
}

async function compareBcrypt(name, b) {
  const salts = { ...anything, ...edits(bcryptSalt, bcryptEdits) };
  delete salts.zero; // it means the default cost
  const hashes = { ...anything, ...edits(bcryptHash, bcryptEdits) };
  for (const [method, title, values, argumentsOf] of [
    ['hash', 'password', anything, (v) => [v, bcryptSalt]],
    ['hash', 'password for 2a', anything, (v) => [v, bcryptSalt.replace('2b', '2a')]],
    ['hash', 'password for 2', anything, (v) => [v, bcryptSalt.replace('2b', '2')]],
    ['hash', 'salt', salts, (v) => ['a', v]],
    ['compare', 'password', anything, (v) => [v, bcryptHash]],
    ['compare', 'hash', hashes, (v) => ['a', v]],
    ['genSalt', 'cost', { ...anything, ...largeNumbers }, (v) => [v, undefined]],
    ['genSalt', 'variant', { ...anything, text: 'b' }, (v) => [4, v]],
  ]) {
    await each(`${name}.${method}Sync ${title}`, values, (v) => b[`${method}Sync`](...argumentsOf(v)));
    await each(`${name}.${method} ${title}`, values, (v) => b[method](...argumentsOf(v)));
    await each(`${name}.${method} with a callback, ${title}`, values, (v, done) => b[method](...argumentsOf(v), done));
  }
  await each(`${name}.compare callback`, anything, (v) => b.compare('a', bcryptHash, v));
  await each(`${name}.hash callback`, anything, (v) => b.hash('a', bcryptSalt, v));
  for (const method of name === 'bcrypt' ? ['getRounds'] : ['getRounds', 'getSalt', 'truncates']) {
    await each(`${name}.${method}`, hashes, (v) => b[method](v));
  }
  for (const [title, call] of Object.entries({
    'a wrong password': (done) => b.compare(null, bcryptHash, done),
    'a wrong cost': (done) => b.hash('a', null, done),
  })) {
    console.log(`${name} order with ${title}\t${await orderOf(call)}`);
  }
  console.log(`${name} order with a result\t${(await orderOf((done) => b.compare('a', bcryptHash, done))).replace(/ ?immediate/, '')}`);
}

/** Returns the place of a callback among other tasks. */
async function orderOf(call) {
  const order = [];
  const step = (name, start) => new Promise((resolve) => start(() => resolve(order.push(name))));
  await new Promise((resolve) =>
    setImmediate(() => {
      const steps = [step('callback', call), step('tick', process.nextTick), step('microtask', queueMicrotask), step('immediate', setImmediate)];
      resolve(Promise.all(steps));
    }),
  );
  return order.join(' ');
}

async function compareArgon2(name, a) {
  const hashes = { ...anything, ...edits(argon2Hash, argon2Edits) };
  const options = ['memoryCost', 'timeCost', 'parallelism', 'version', 'salt', 'secret'];
  options.push(...(name === 'argon2' ? ['type', 'hashLength', 'associatedData', 'raw'] : ['algorithm', 'outputLen']));
  const { huge, NUL, surrogate, empty, 'pair at 72': pair, '255 bytes': long, '260 bytes': longer, ...small } = anything;
  for (const ending of name === 'argon2' ? [''] : ['', 'Sync']) {
    const [hash, verify] = [a[`hash${ending}`], a[`verify${ending}`]];
    await each(`${name}.hash${ending} password`, anything, (v) => hash(v, cheap));
    await each(`${name}.verify${ending} password`, anything, (v) => verify(argon2Hash, v));
    await each(`${name}.verify${ending} hash`, hashes, (v) => verify(v, 'a'));
    await each(`${name}.verify${ending} options`, small, (v) => verify(argon2Hash, 'a', v));
    await each(`${name}.verify${ending} secret`, small, (secret) => verify(argon2Hash, 'a', { secret }));
    for (const option of options) await each(`${name}.hash${ending} ${option}`, small, (v) => hash('a', { ...cheap, [option]: v }));
  }
  const read = name === 'argon2' ? 'needsRehash' : 'parseOptions';
  await each(`${name}.${read}`, hashes, (v) => a[read](v, cheap));
}

(async () => {
  for (const [name, exports] of Object.entries(packages)) await (name.startsWith('bcrypt') ? compareBcrypt : compareArgon2)(name, exports);
  console.log('end\treached');
})();
