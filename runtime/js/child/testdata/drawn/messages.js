// A parent and its worker or child send each other numbers, and listen in changing ways.

const { fork } = require('node:child_process');
const threads = require('node:worker_threads');
const { drawPause, event, forEachSeed, pause, times } = require('./draw');

/** Node.js 20 can miss messages when onmessage is set again after other listeners. */
const isNoFurtherHandler = ([, way], n, steps) => way !== 'handler' || n === steps.findIndex((step) => step[1] === way);

function draw(pick) {
  const link = pick('worker', 'worker', 'port', 'port', 'local', 'fork');
  // In Node.js, a port goes on after removeAllListeners, and drops its messages.
  const [ofPorts, ofWorker] = [['once', 'on', 'events', 'handler', 'target', 'take'], ['once', 'on', 'events', 'removeAll']];
  // Node.js gives all waiting messages of a child process to one listener at once.
  const stepsOf = (ways) =>
    link === 'fork'
      ? [[drawPause(pick), 'on', pick(1, 5, 40)]]
      : times(pick(1, 3, 6), () => [drawPause(pick), pick(...ways), pick(1, 2, 7)]).filter(isNoFurtherHandler);
  return {
    link,
    parent: { steps: stepsOf(link === 'worker' ? ofWorker : ofPorts), sending: drawPause(pick) },
    child: { steps: stepsOf(ofPorts), sending: drawPause(pick) },
    padding: pick(0, 0, 100_000),
    // What the child sends right before its end.
    last: pick(0, 1, 30),
    end: pick('return', 'exit', 'throw', 'reject', 'code', 'close'),
  };
}

/** These give so many messages to a function, and then have no listener. */
const ways = {
  async once(port, count, got) {
    while (count-- > 0) got((await event(port, 'message'))[0]);
  },
  async events(port, count, got) {
    while (count-- > 0) {
      const [message] = await require('node:events').once(port, 'message');
      got(message);
      await pause('immediate');
    }
  },
  async take(port, count, got) {
    while (count > 0) {
      const taken = threads.receiveMessageOnPort(port);
      if (taken) got(taken.message, count--);
      else await pause('timer');
    }
  },
  on: listening((port, f) => port.on('message', f), (port, f) => port.off('message', f)),
  removeAll: listening((port, f) => port.on('message', f), (port) => port.removeAllListeners('message')),
  handler: listening((port, f) => (port.onmessage = f), (port) => (port.onmessage = null), true),
  target: listening((port, f) => port.addEventListener('message', f), (port, f) => port.removeEventListener('message', f), true),
};

function listening(add, remove, getsEvents) {
  return (port, count, got) =>
    new Promise((resolve) =>
      add(port, function listener(given) {
        got(getsEvents ? given.data : given);
        if (--count === 0) resolve(void remove(port, listener));
      }),
    );
}

const post = (port, message) => (port.postMessage ?? port.send).call(port, message);

/** Sends what the other side expects, and returns what this side has received. */
async function converse(port, own, other, padding) {
  const received = [];
  const send = async () => {
    for (let n = 0; n < other.steps.reduce((sum, step) => sum + step[2], 0); n++) {
      post(port, { n, padding: 'x'.repeat(n % 3 ? 0 : padding) });
      await pause(own.sending);
    }
  };
  const sent = send();
  for (const [before, way, count] of own.steps) {
    await pause(before);
    await ways[way](port, count, (message) => received.push(message.n + message.padding.length));
  }
  await sent;
  return received;
}

async function child(plan, port) {
  const received = await converse(port, plan.child, plan.parent, plan.padding);
  post(port, received);
  if (plan.link === 'fork' || plan.link === 'local') return; // a child process may lose what it sends before an exit
  await event(port, 'message');
  for (let n = 0; n < plan.last; n++) post(port, n);
  if (plan.end === 'exit') process.exit(3);
  if (plan.end === 'code') process.exitCode = 4;
  if (plan.end === 'close') port.close();
  if (plan.end === 'reject') throw new RangeError('rejected');
  if (plan.end === 'throw') setImmediate(() => null.property);
}

async function withChildProcess(plan) {
  const other = fork(__filename, [JSON.stringify(plan)]);
  const [all, closed] = [[], event(other, 'close')];
  other.on('message', (message) => all.push(message.n ?? message));
  return [await converse(other, plan.parent, plan.child, plan.padding), await closed, all];
}

async function withinOneThread(plan) {
  const { port1, port2 } = new threads.MessageChannel();
  const [received] = await Promise.all([converse(port1, plan.parent, plan.child, plan.padding), child(plan, port2)]);
  port2.close();
  await pause(plan.parent.sending);
  const closed = event(port1, 'close');
  return [received, await event(port1, 'message'), (await closed) && 'closed'];
}

async function withWorker(plan) {
  const { port1, port2 } = plan.link === 'port' ? new threads.MessageChannel() : {};
  const worker = new threads.Worker(__filename, { workerData: [plan, port2], transferList: port2 ? [port2] : [] });
  const [port, last, errors] = [port1 ?? worker, [], []];
  worker.on('error', (error) => errors.push(error.name));
  const ended = Promise.all([event(worker, 'exit'), port1 && event(port1, 'close').then(() => 'closed')]);
  const results = [await converse(port, plan.parent, plan.child, plan.padding), await event(port, 'message')];
  port.postMessage('end');
  if (port1) await event(worker, 'exit'); // a port of its own keeps the messages beyond that
  port.on('message', (n) => last.push(n));
  return [...results, await ended, last, errors];
}

if (!threads.isMainThread) child(threads.workerData[0], threads.workerData[1] ?? threads.parentPort);
else if (process.send) child(JSON.parse(process.argv[2]), process);
else forEachSeed(draw, (plan) => ({ fork: withChildProcess, local: withinOneThread })[plan.link]?.(plan) ?? withWorker(plan));
