// Draws programs from seeds. A program must have no race, so that it has one result in Node.js.

const { createHash } = require('node:crypto');
const fs = require('node:fs');

/** Returns a function that chooses one of its arguments. */
function chooser(seed) {
  let count = 0;
  return (...all) => all[createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32LE() % all.length];
}

/** For each seed, it prints the plan that draw returns, and what run makes of that in a new directory. */
exports.forEachSeed = async (draw, run) => {
  for (let seed = Number(process.env.FIRST); seed <= Number(process.env.LAST); seed++) {
    const plan = draw(chooser(seed));
    console.log(`seed ${seed}: ${JSON.stringify(plan)}`);
    const limit = setTimeout(() => process.exit(1, console.log('the program hangs')), 60_000);
    const dir = fs.realpathSync(fs.mkdtempSync(`${require('node:os').tmpdir()}/drawn-`));
    console.log(JSON.stringify(await run(plan, dir)));
    fs.rmSync(dir, { recursive: true });
    clearTimeout(limit);
  }
  console.log('done');
};

exports.times = (count, f) => Array.from({ length: count }, (_, n) => f(n));

exports.digest = (bytes) => `${bytes.length} bytes, ${createHash('sha256').update(bytes).digest('hex').slice(0, 8)}`;

exports.event = (emitter, name) => new Promise((resolve) => emitter.once(name, (...args) => resolve(args)));

const pauses = {
  none: () => undefined,
  tick: () => new Promise((resolve) => process.nextTick(resolve)),
  immediate: () => new Promise((resolve) => setImmediate(resolve)),
  timer: () => new Promise((resolve) => setTimeout(resolve, 3)),
};

exports.drawPause = (pick) => pick(...Object.keys(pauses));
exports.pause = (kind) => pauses[kind]();
