// The functions of node:fs get paths with symbolic links, "." and "..".

const cp = require('node:child_process');
const fs = require('node:fs');
const { forEachSeed, times } = require('./draw');

const read = (path) => fs.readFileSync(path, 'utf8');
const kindOf = (stats) => (stats.isDirectory() ? 'directory' : stats.isFile() ? stats.size : 'link');

function listed(path) {
  const [dir, names] = [fs.opendirSync(path), []];
  for (let entry = dir.readSync(); entry; entry = dir.readSync()) names.push(entry.name);
  dir.closeSync();
  return names.sort();
}

/** The path of these may end with a slash, "." or "..". */
const looks = {
  read,
  opendir: listed,
  exists: fs.existsSync,
  access: (path) => fs.accessSync(path),
  stat: (path) => kindOf(fs.statSync(path)),
  lstat: (path) => kindOf(fs.lstatSync(path)),
  readdir: (path) => fs.readdirSync(path).sort(),
  readlink: (path) => fs.readlinkSync(path),
  realpath: (path) => fs.realpathSync(path),
  nativeRealpath: (path) => fs.realpathSync.native(path),
  promisedRealpath: (path) => fs.promises.realpath(path),
  stream: async (path) => `${await fs.createReadStream(path).toArray()}`,
  chdir: (path) => process.chdir(path) ?? process.cwd(),
  mkdirAll: (path) => void fs.mkdirSync(path, { recursive: true }),
  spawn: (cwd) => fs.existsSync(`${cwd}/.`) && cp.execFileSync(process.execPath, ['-p', 'process.cwd()'], { cwd, encoding: 'utf8' }),
};

const changes = {
  write: (path) => fs.writeFileSync(path, 'written'),
  append: (path) => fs.promises.appendFile(path, '+'),
  truncate: (path) => fs.truncateSync(path, 1),
  utimes: (path) => fs.utimesSync(path, 5, 5) ?? fs.statSync(path).mtimeMs,
  mkdir: (path) => fs.mkdirSync(path),
  rmdir: (path) => fs.rmdirSync(path),
  unlink: (path) => fs.unlinkSync(path),
  rm: (path) => fs.rmSync(path, { recursive: true }),
  rename: (path, other) => fs.renameSync(path, other),
  link: (path, other) => fs.linkSync(path, other),
  symlink: (path) => fs.symlinkSync('a/b', path),
  copy: (path, other) => fs.statSync(path).isFile() && fs.copyFileSync(path, other),
};

function draw(pick) {
  const way = () => times(pick(1, 1, 2), () => pick('a/..', 'link/..', 'link/..', 'far/..', 'link/../b/..', 'a', 'link', '.', 'new/..'));
  const path = (...ends) => [pick('.', '$'), ...way(), pick('file', 'file', 'b', 'new', 'link', ...ends)].join('/');
  return times(40, () => {
    const name = pick(...Object.keys(pick(looks, changes)));
    return name in looks ? [name, path('link/', 'file/', '.', '..')] : [name, path(), path()];
  });
}

function treeOf(dir) {
  const entries = fs.readdirSync(dir, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1));
  return entries.map((entry) => {
    const path = `${dir}/${entry.name}`;
    return [entry.name, entry.isDirectory() ? treeOf(path) : entry.isFile() ? read(path) : fs.readlinkSync(path)];
  });
}

forEachSeed(draw, async (steps, top) => {
  const dir = `${top}${'/deep'.repeat(12)}`; // no path leads out of top
  const print = (...all) => console.log(JSON.stringify(all).replaceAll(dir, '$').replaceAll(top, '^'));
  for (const made of ['a/b/c', 'b']) fs.mkdirSync(`${dir}/${made}`, { recursive: true });
  for (const file of ['file', 'a/file', 'a/b/file']) fs.writeFileSync(`${dir}/${file}`, file);
  for (const [link, to] of [['link', 'a/b'], ['a/link', 'b/c'], ['far', `${dir}/a/b/c`]]) fs.symlinkSync(to, `${dir}/${link}`);
  for (const [name, ...paths] of steps) {
    process.chdir(dir);
    try {
      print(name, paths, await (looks[name] ?? changes[name])(...paths.map((path) => path.replace('$', dir))));
    } catch (error) {
      print(name, paths, error.code);
    }
  }
  process.chdir('/');
  print(treeOf(top));
  return fs.readdirSync(`/../..${top}`);
});
