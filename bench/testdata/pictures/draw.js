// Writes the pictures for server.js. Noise at several scales gives them the size of a photo's file.

const sharp = require('sharp');

const noise = (width, height, sigma) =>
  sharp({ create: { width, height, channels: 3, noise: { type: 'gaussian', mean: 128, sigma } } }).png({ compressionLevel: 0 }).toBuffer();

async function main() {
  const layer = async (width, sigma) => sharp(await noise(width, (width * 3) / 4, sigma)).resize(4000).png({ compressionLevel: 0 }).toBuffer();
  const overlays = [await layer(400, 20), await layer(2000, 8)].map((input) => ({ input, blend: 'overlay' }));
  await sharp(await layer(16, 60)).composite(overlays).removeAlpha().jpeg({ quality: 88 }).toFile('photo.jpg');
  await sharp('photo.jpg').withMetadata({ orientation: 6, icc: 'p3' }).jpeg({ quality: 88 }).toFile('phone.jpg');
  await sharp('photo.jpg').resize(1920).ensureAlpha().toFile('screen.png');
  await sharp('photo.jpg').resize(400).toFile('avatar.jpg');
}

main();
