// Prints a line for each module of Node.js, with its public exports. Functions end with ().

const { builtinModules, isBuiltin } = require('node:module');

// Node.js 20 also shows two numbers of its loader.
const isPublic = (name) => !/^(_|EXTENSIONLESS_)/.test(name);
for (const name of [...builtinModules, 'sqlite'].filter((one) => isPublic(one) && isBuiltin(`node:${one}`)).sort()) {
  const module = require(`node:${name}`);
  // In node:repl, builtinModules is enumerable only in Node.js 20.
  const keys = [...new Set([...Object.keys(module), ...('builtinModules' in module ? ['builtinModules'] : [])])].filter(isPublic).sort();
  console.log(`node:${name}`, ...keys.map((key) => (typeof module[key] === 'function' ? `${key}()` : key)));
}
