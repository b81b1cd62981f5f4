// GET /PATH imports the package in a directory, and lists its exports.
const { createRequire } = require('node:module');
const path = require('node:path');

process.exit = (code) => {
  throw new Error(`the package exits with ${code}`);
};
process.on('uncaughtException', console.error);

// Node.js finds the names of CommonJS in its source, so this adds those of the default export. It calls no getters.
function described(module) {
  const hasValue = ([, { value, get }]) => get || value !== undefined;
  const namesOf = (from) => Object.entries(Object.getOwnPropertyDescriptors(from)).filter(hasValue).map(([name]) => name);
  const isPublic = (name) => !/^(_|(module.exports|default|length|name|prototype|arguments|caller)$)/.test(name);
  return [...new Set([Object(module.default), module].flatMap(namesOf))].filter(isPublic).sort().join(' ');
}

async function load(dir) {
  const at = dir.lastIndexOf('node_modules/');
  const name = dir.slice(at + 'node_modules/'.length);
  return at === 0 ? import(name) : { default: createRequire(path.resolve(dir.slice(0, at), 'a.js'))(name) };
}

require('node:http')
  .createServer(({ url }, response) =>
    load(url.slice(1))
      .then(described)
      .catch((error) => `fails: ${error?.message}`)
      .then((text) => response.end(text)),
  )
  .listen(process.env.PORT ?? 3000);
