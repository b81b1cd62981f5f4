const assert = require('node:assert');
const cluster = require('node:cluster');
const { once } = require('node:events');
const http = require('node:http');
const { next, run, text } = require('./cases');

const same = assert.deepStrictEqual;
const get = async (port) => text(await next(http.get({ port, agent: false }), 'response'));

/** Returns a list that gets the names of a worker's events. */
function eventsOf(worker) {
  const events = [];
  for (const name of ['fork', 'online', 'listening', 'message', 'disconnect', 'exit']) {
    cluster.on(name, (from) => from === worker && events.push(name));
  }
  return events;
}

if (cluster.isWorker) {
  const { id } = cluster.worker;
  const server = http.createServer((_, res) => res.end(`${id}`));
  server.on('error', (error) => process.send(error.code));
  if (process.env.ON) server.listen({ port: Number(process.env.ON), exclusive: process.env.ALONE === 'true' });
  cluster.worker.on('message', (order) => {
    if (order === 'describe') cluster.worker.send([id, cluster.isPrimary, process.env.NODE_UNIQUE_ID, process.argv.slice(2)]);
    else cluster.worker[order]();
  });
} else
  run({
    async 'a worker knows itself, and ends when it is told to disconnect'() {
      cluster.setupPrimary({ args: ['a'] });
      const worker = cluster.fork({ ON: 0 });
      const events = eventsOf(worker);
      const address = await next(worker, 'listening');
      same([address.addressType, address.address, worker.state, cluster.workers[worker.id]], [4, null, 'listening', worker]);
      worker.send('describe');
      same(await next(worker), [worker.id, false, null, ['a']]);
      await Promise.all([once(worker.disconnect(), 'disconnect'), once(worker, 'exit')]);
      same([worker.exitedAfterDisconnect, worker.isDead(), worker.isConnected(), cluster.workers], [true, true, false, {}]);
      same([events.slice(0, 4), events.length], [['fork', 'online', 'listening', 'message'], 6]);
    },

    async 'workers share a port, and the rest serve when one dies'() {
      const workers = [cluster.fork({ ON: 0 }), cluster.fork({ ON: 0 })];
      const [{ port }, other] = await Promise.all(workers.map((worker) => next(worker, 'listening')));
      same(other.port, port);
      const seen = new Set();
      for (let n = 0; n < 4; n++) seen.add(await get(port));
      same(seen, new Set(workers.map((worker) => `${worker.id}`)));

      const alone = cluster.fork({ ON: port, ALONE: true });
      same(await next(alone), 'EADDRINUSE');
      same((await next(http.createServer().listen(port), 'error')).code, 'EADDRINUSE');

      workers[0].process.kill('SIGKILL');
      const [exit] = await Promise.all([once(workers[0], 'exit'), once(workers[0], 'disconnect')]);
      same([exit, workers[0].exitedAfterDisconnect], [[null, 'SIGKILL'], false]);
      same([await get(port), await get(port)], [`${workers[1].id}`, `${workers[1].id}`]);
      const ended = Promise.all([alone, workers[1]].map((worker) => once(worker, 'exit')));
      await new Promise((resolve) => cluster.disconnect(resolve));
      same(await ended, [[0, null], [0, null]]);
    },

    async 'a worker leaves by itself'() {
      for (const order of ['disconnect', 'kill']) {
        const worker = cluster.fork();
        await once(worker, 'online');
        worker.send(order);
        const [exit] = await Promise.all([once(worker, 'exit'), once(worker, 'disconnect')]);
        same([exit, worker.exitedAfterDisconnect], [[0, null], true]);
      }
    },

    async 'a worker exits without its channel'() {
      const worker = cluster.fork({ ON: 0 });
      await once(worker, 'listening');
      worker.process.disconnect();
      same(await once(worker, 'exit'), [0, null]);
    },
  });
