// Makes a server listen on a free port of 127.0.0.1, and print its URL.
const { Server } = require('node:net');

const { listen } = Server.prototype;
Server.prototype.listen = function (...args) {
  if (`${args[0]}`.startsWith('/')) return listen.apply(this, args); // tsx has a socket of its own
  this.once('listening', () => console.log(`serving http://127.0.0.1:${this.address().port}/`));
  return listen.call(this, 0, '127.0.0.1', ...args.filter((arg) => typeof arg === 'function'));
};
