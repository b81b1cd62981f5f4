// node draw.js SEED COUNT writes pictures with the real sharp, and cases.json with pipelines for them.

const fs = require('node:fs');
const sharp = require('sharp');

let state = Number(process.argv[2]) >>> 0;
function random() {
  state = (state + 0x9e3779b9) >>> 0;
  const mixed = Math.imul(state ^ (state >>> 16), 0x21f0aaad);
  return ((Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97) >>> 1) % 2 ** 30) / 2 ** 30;
}
const between = (least, most) => least + Math.floor(random() * (most - least + 1));
const oneOf = (...all) => all[between(0, all.length - 1)];
const sometimes = (value, chance = 0.3) => (random() < chance ? value : undefined);
const color = () => ({ r: between(0, 255), g: between(0, 255), b: between(0, 255), alpha: oneOf(1, 1, 0.5, 0) });
const gravity = () => oneOf('center', 'north', 'east', 'south', 'west', 'northeast', 'southeast', 'southwest', 'northwest');

// Each channel has waves, boxes with hard edges, and noise.
function pixels(width, height, channels) {
  const data = Buffer.alloc(width * height * channels);
  const box = () => [between(0, width), between(0, height), between(5, 80), between(5, 80)];
  const boxes = [box(), box(), box()];
  for (let c = 0; c < channels; c++) {
    const [across, down, shifts] = [random() / 6, random() / 6, boxes.map(() => between(-90, 90))];
    const middle = channels % 2 === 0 && c === channels - 1 ? 200 : 128;
    for (let n = 0; n < width * height; n++) {
      const [x, y] = [n % width, Math.floor(n / width)];
      let level = middle + 60 * Math.sin(x * across + c) + 50 * Math.cos(y * down) + between(-6, 6);
      boxes.forEach(([left, top, w, h], i) => (level += x >= left && x < left + w && y >= top && y < top + h ? shifts[i] : 0));
      data[n * channels + c] = Math.min(Math.max(level, 0), 255);
    }
  }
  return data;
}

async function drawPicture(file, longest, mayHaveMetadata) {
  const [width, height, channels] = [between(longest / 8, longest), between(longest / 8, longest), oneOf(1, 2, 3, 3, 3, 4, 4)];
  const data = pixels(width, height, channels);
  const format = oneOf('jpeg', 'jpeg', 'jpeg', 'png', 'png', 'webp', 'webp', 'gif', 'raw');
  if (format === 'raw') {
    fs.writeFileSync(file, data);
    return { file, width, height, raw: { width, height, channels } };
  }
  const frames = (format === 'gif' || format === 'webp') && channels > 2 && sometimes(2);
  const raw = frames ? { width, height: height - (height % 2), channels, pageHeight: height >> 1 } : { width, height, channels };
  const picture = sharp(data, { raw });
  if (channels < 3) picture.toColourspace(format === 'png' ? oneOf('b-w', 'grey16') : 'b-w');
  else if (format === 'png' && sometimes(true, 0.2)) picture.toColourspace('rgb16');
  else if (mayHaveMetadata && sometimes(true)) picture.withMetadata({ orientation: between(1, 8), density: sometimes(300), icc: oneOf('srgb', 'p3') });
  const progressive = oneOf(true, false);
  const options = {
    jpeg: { progressive, chromaSubsampling: oneOf('4:2:0', '4:4:4'), quality: between(60, 95) },
    png: { progressive, palette: channels > 2 && sometimes(true) },
    webp: { lossless: oneOf(true, false), delay: [70, 300], loop: between(0, 3) },
    gif: { progressive, delay: [70, 300], loop: between(0, 3), effort: 1 },
  };
  fs.writeFileSync(file, await picture.toFormat(format, options[format]).toBuffer());
  return { file, width, height: frames ? height >> 1 : height, isDeep: picture.options.colourspace === 'rgb16' };
}

const side = (length) => Math.ceil(length * oneOf(random(), random() / 8, random() * 1.5));

const steps = {
  resize: ({ width, height }) => [{
    width: sometimes(side(width), 0.8), height: sometimes(side(height), 0.6), position: sometimes(gravity()),
    fit: oneOf('cover', 'contain', 'fill', 'inside', 'outside'), background: sometimes(color()),
    withoutEnlargement: sometimes(true), withoutReduction: sometimes(true, 0.05), fastShrinkOnLoad: sometimes(false, 0.1),
    kernel: sometimes(oneOf('nearest', 'linear', 'cubic', 'mitchell', 'lanczos2'), 0.2),
  }],
  rotate: () => oneOf([], [], [oneOf(90, 180, 270, -90)], [between(-400, 400), { background: color() }]),
  extract: () => [{ left: between(0, 10), top: between(0, 10), width: between(8, 30), height: between(8, 30) }],
  extend: () => [{
    top: between(0, 40), left: between(0, 9), right: between(0, 40), bottom: between(0, 9), background: color(),
    extendWith: sometimes(oneOf('copy', 'repeat', 'mirror'), 0.5),
  }],
  flatten: () => [{ background: color() }],
  blur: () => oneOf([], [0.3 + random() * 3], [between(1, 30)]),
  composite: (_, overlays) => [Array.from({ length: between(1, 2) }, () => ({
    input: oneOf(...overlays), tile: sometimes(true, 0.2),
    blend: sometimes(oneOf(...Object.values(sharp.blend)), 0.6),
    ...oneOf({}, { gravity: gravity() }, { left: between(-5, 40), top: between(-5, 40) }),
  }))],
  ensureAlpha: () => oneOf([], [0.5]),
  toColourspace: () => ['b-w'],
};
const plainSteps = ['flip', 'flop', 'grayscale', 'removeAlpha', 'withMetadata', 'keepIccProfile', 'keepExif'];

function drawCase(pictures, overlays) {
  const input = oneOf(...pictures);
  const names = Array.from({ length: between(0, 4) }, () => oneOf('resize', 'resize', 'rotate', ...Object.keys(steps), ...plainSteps));
  if (sometimes(true, 0.5)) names.push('resize');
  const calls = [...new Set(names)].map((name) => [name, ...(steps[name]?.(input, overlays) ?? [])]);
  const output = oneOf(
    ...Array(6).fill(['raw']), ['png'], ['jpeg', { progressive: sometimes(true), chromaSubsampling: sometimes('4:4:4') }],
    ['webp', { lossless: sometimes(true), quality: between(60, 95) }],
  );
  return { input, from: oneOf('buffer', 'file', 'stream', 'clone'), calls, output };
}

async function main() {
  const count = Number(process.argv[3]);
  const [pictures, overlays] = [[], []];
  for (let n = 0; n < count / 8; n++) pictures.push(await drawPicture(`picture-${n}`, oneOf(160, 160, 640), true));
  for (let n = 0; n < count / 32; n++) overlays.push(await drawPicture(`overlay-${n}`, 32));
  const questions = pictures.flatMap((input) => ['metadata', 'stats'].map((question) => ({ input, from: 'buffer', question })));
  fs.writeFileSync('cases.json', JSON.stringify([...questions, ...Array.from({ length: count }, () => drawCase(pictures, overlays))]));
}

main();
