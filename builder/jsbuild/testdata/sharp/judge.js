// Reads what run.js has printed elsewhere, and prints how that differs from the real sharp.

const fs = require('node:fs');
const { isDeepStrictEqual } = require('node:util');
const sharp = require('sharp');
const run = require('./run.js');

const leastDecibels = 35;

// The color of a pixel counts as much as it shows. Only a share of the samples counts, the closest first.
function decibels(a, b, channels, share = 1) {
  const shown = (data, n) => (channels % 2 === 1 || (n + 1) % channels === 0 ? data[n] : (data[n] * data[n - (n % channels) + channels - 1]) / 255);
  const all = Float32Array.from(a, (_, n) => (shown(a, n) - shown(b, n)) ** 2);
  const squares = share < 1 ? all.sort().subarray(0, Math.ceil(all.length * share)) : all;
  return a.length === b.length ? 10 * Math.log10((255 ** 2 * squares.length) / squares.reduce((sum, one) => sum + one, 0)) : 0;
}

const has = (one, wanted) => one.calls.some(([name]) => name === wanted);

// Some pixels depend on the last bit of a number: which one is nearest to a point between two, and the
// color of an almost transparent pixel. That color shows if the alpha channel is dropped.
function sureShare(one, { premultiplied }) {
  const dropsAlpha = has(one, 'removeAlpha') || (one.output[0] === 'raw' && (has(one, 'grayscale') || has(one, 'toColourspace')));
  if (one.calls.some(([, options]) => options?.kernel === 'nearest')) return 0.5;
  return dropsAlpha && (premultiplied || has(one, 'rotate')) ? 0.75 : 1;
}

const differences = (got, want, names) =>
  names.flatMap((name) => (isDeepStrictEqual(got[name], want[name]) ? [] : `${name} is ${JSON.stringify(got[name])}, not ${JSON.stringify(want[name])}`.slice(0, 200)));

function judgeStats(got, want) {
  const isNear = (a, b) => Math.abs(a - b) <= 0.5 + 0.03 * b;
  const pairs = ['entropy', 'sharpness'].map((name) => [name, got[name], want[name]]);
  want.channels.forEach((channel, n) => pairs.push(...['mean', 'stdev'].map((name) => [name, got.channels[n]?.[name], channel[name]])));
  return [...differences(got, want, ['isOpaque']), ...pairs.flatMap(([name, a, b]) => (isNear(a, b) ? [] : `${name} is ${a}, not ${b}`))];
}

// A lossy file may be as far from the pixels as that of the real package, and a little further.
async function judgeFile(one, got, want, share) {
  const headers = await Promise.all([got, want].map((file) => sharp(file).metadata()));
  for (const header of headers) Object.assign(header, { hasEXIF: !!header.exif });
  const names = ['format', 'width', 'height', 'channels', 'orientation', 'hasEXIF', 'isProgressive', 'chromaSubsampling'];
  if (!has(one, 'toColourspace')) names.push('hasProfile'); // libvips may keep a profile for colors with grey pixels
  const exact = Buffer.from((await run({ ...one, output: ['png'] })).data, 'base64');
  const decode = (file) => (one.output[0] === 'jpeg' ? sharp(file).flatten() : sharp(file)).ensureAlpha().raw().toBuffer();
  const [ours, real, pixels] = await Promise.all([got, want, exact].map(decode));
  const [reached, least] = [decibels(ours, pixels, 4, share), Math.min(leastDecibels, decibels(real, pixels, 4, share) - 3)];
  return [...differences(...headers, names), ...(reached < least ? [`${reached.toFixed(1)} dB, not ${least.toFixed(1)}`] : [])];
}

async function judge(one, got) {
  const want = await run(one);
  if (got.error?.startsWith("wasmatrix's sharp doesn't support")) return 'refused';
  if (got.error || want.error) return differences(got, want, ['error']);
  if (one.question === 'stats') return judgeStats(got.answer, want.answer);
  if (one.question) return differences(got.answer, want.answer, Object.keys(want.answer).filter((name) => name !== 'background'));
  const [ours, real] = [got, want].map(({ data }) => Buffer.from(data, 'base64'));
  // sharp reports the size of a late extract, even if the picture is extended then.
  const sizes = has(one, 'extend') && has(one, 'extract') ? [] : ['width', 'height'];
  const found = differences(got.info, want.info, ['format', 'premultiplied', ...sizes]);
  // libvips takes 16 bits without a profile for Display P3 if the result gets a profile.
  if (one.input.isDeep && has(one, 'withMetadata')) return found;
  const share = sureShare(one, want.info);
  if (one.output[0] !== 'raw') return [...found, ...(await judgeFile(one, ours, real, share))];
  const reached = decibels(ours, real, want.info.channels, share);
  return [...found, ...differences(got.info, want.info, ['channels', 'size']), ...(reached < leastDecibels ? [`${reached.toFixed(1)} dB`] : [])];
}

async function main() {
  const [cases, lines] = [require('./cases.json'), fs.readFileSync(0, 'utf8').split('\n')];
  let refused = 0;
  for (const [n, one] of cases.entries()) {
    const found = await judge(one, JSON.parse(lines[n]));
    if (found === 'refused') refused++;
    else if (found.length > 0) {
      const header = sharp(fs.readFileSync(one.input.file), { raw: one.input.raw }).metadata();
      const { format, space, channels, orientation, hasProfile } = await header.catch(() => ({}));
      console.log(found.join('; '), JSON.stringify([format, space, channels, orientation, hasProfile, one]));
    }
  }
  if (refused > cases.length / 50) console.log(`${refused} of ${cases.length} cases were refused`);
}

main();
