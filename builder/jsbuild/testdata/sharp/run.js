// Runs cases.json. As the main module, it prints a line for each result.

const fs = require('node:fs');
const sharp = require('sharp');

function open({ file, raw }, from) {
  if (from === 'file' && !raw) return sharp(file);
  if (from === 'stream') return fs.createReadStream(file).pipe(raw ? sharp({ raw }) : sharp());
  const picture = sharp(fs.readFileSync(file), { raw });
  return from === 'clone' ? picture.clone() : picture;
}

const overlayOf = ({ input, ...rest }) => ({ ...rest, input: fs.readFileSync(input.file), raw: input.raw });

async function run({ input, from, question, calls, output }) {
  try {
    const picture = open(input, from);
    if (question) return { answer: JSON.parse(JSON.stringify(await picture[question]())) };
    for (const [name, ...args] of [...calls, output]) picture[name](...(name === 'composite' ? [args[0].map(overlayOf)] : args));
    const { data, info } = await picture.toBuffer({ resolveWithObject: true });
    return { data: data.toString('base64'), info };
  } catch (error) {
    return { error: error.message };
  }
}

async function main() {
  for (const one of require('./cases.json')) console.log(JSON.stringify(await run(one)));
}

if (require.main === module) main();
module.exports = run;
