// Runs the functions of a file one after another. Node.js passes cluster.js, processes.js and workers.js, too.

const { once } = require('node:events');

exports.run = async (cases) => {
  let current;
  process.on('exit', () => current && console.log(`it has ended in: ${current}`));
  setTimeout(() => process.exit(1), 240_000).unref();
  for (const [name, check] of Object.entries(cases)) {
    current = name;
    await check().catch((error) => console.log(`${name}: ${error.message}\n${error.stack}`));
  }
  current = undefined;
  console.log('done');
};

/** Returns the arguments for node that call a function. It can use require, and no other variables. */
exports.calling = (f, ...args) => ['-e', `(${f})(...${JSON.stringify(args)})`];

exports.text = async (stream) => Buffer.concat(await stream.toArray()).toString();

exports.next = async (emitter, event = 'message') => (await once(emitter, event))[0];
