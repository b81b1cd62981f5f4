// This server performs the operations that ../go/main.go describes.

const { createHash } = require('node:crypto');
const fs = require('node:fs');
const http = require('node:http');

const mostVisits = 2000;
const modes = { 'r+': 'r+', w: 'w+', x: 'wx+', c: fs.constants.O_RDWR | fs.constants.O_CREAT, a: 'a' };
const slots = [];
const path = (name) => `${process.env.ROOT}/${name}`;
const checksum = (name) => createHash('md5').update(fs.readFileSync(path(name))).digest('hex');

function visit(name, each) {
  const dir = fs.opendirSync(path(name));
  let visits = 0;
  try {
    for (let entry; visits < mostVisits && (entry = dir.readSync()); visits++) each(`${path(name)}/${entry.name}`);
  } finally {
    dir.closeSync();
  }
  return visits;
}

const operations = {
  open(slot, mode, name) {
    const file = fs.openSync(path(name), modes[mode]);
    if (slots[slot]) fs.closeSync(slots[slot]);
    slots[slot] = file;
  },
  write: (slot, size, byte) => fs.writeSync(slots[slot], Buffer.alloc(+size, +byte)),
  pwrite: (slot, size, byte, at) => fs.writeSync(slots[slot], Buffer.alloc(+size, +byte), 0, +size, +at),
  cut: (slot, size) => fs.ftruncateSync(slots[slot], +size),
  sync: (slot) => fs.fsyncSync(slots[slot]),
  close(slot) {
    fs.closeSync(slots[slot]);
    delete slots[slot];
  },
  mkdir: (name) => fs.mkdirSync(path(name)),
  rmdir: (name) => fs.rmdirSync(path(name)),
  unlink: (name) => fs.unlinkSync(path(name)),
  rename: (from, to) => fs.renameSync(path(from), path(to)),
  link: (from, to) => fs.linkSync(path(from), path(to)),
  symlink: (target, name) => fs.symlinkSync(target, path(name)),
  utimes: (name, seconds) => fs.utimesSync(path(name), +seconds, +seconds),
  read: checksum,
  stat(name) {
    const info = fs.lstatSync(path(name));
    const modified = Math.min(Math.floor(info.mtimeMs / 1000), 1500000000);
    if (info.isDirectory()) return `directory ${modified}`;
    return info.isFile() ? `file ${modified} ${info.nlink} ${info.size} ${checksum(name)}` : `link ${fs.readlinkSync(path(name))}`;
  },
  list: (name) => fs.readdirSync(path(name)).join(' '),
  fill(name, count) {
    fs.mkdirSync(path(name), { recursive: true });
    for (let n = 0; n < +count; n++) fs.writeFileSync(`${path(name)}/${n}`, '.');
  },
  rewrite: (name) =>
    visit(name, (file) => {
      fs.writeFileSync(`${path(name)}.next`, `${fs.readFileSync(file)}.`);
      fs.renameSync(`${path(name)}.next`, file);
    }),
  clear: (name) => visit(name, fs.unlinkSync),
};

function perform(line) {
  const [operation, ...words] = line.split(' ');
  if (['write', 'pwrite', 'cut', 'sync', 'close'].includes(operation) && !slots[words[0]]) return 'closed';
  try {
    return operations[operation](...words) ?? 'ok';
  } catch (error) {
    return error.code ?? error.message;
  }
}

http
  .createServer(async (request, response) => {
    let body = '';
    for await (const part of request) body += part;
    response.end(`${body.trimEnd().split('\n').map(perform).join('\n')}\n`);
  })
  .listen(process.env.PORT, process.env.HOST);
