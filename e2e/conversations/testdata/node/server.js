// This server follows the script in the header X-Script, as ../go/main.go does. The steps:
//
//   read            reads the body, and ends the script if that is incomplete
//   count           reads the body, and answers with its size
//   inform:STATUS   sends status 102 or 103
//   set:NAME:VALUE  adds a header
//   head:STATUS     sends the head
//   write:SIZE      sends a part of the body
//   trailer         adds a trailer
//   end             ends the response before the script
//   pause:MS        waits
//   await           waits until the client leaves
//   abort           closes the connection
//   echo:SIZE       switches the protocol, returns so many bytes, and closes
//
// A request with `X-Ask: ID begun|ended MS` waits for a script, and gets what the server has seen.

const { createHash } = require('node:crypto');
const http = require('node:http');

const pattern = Buffer.from(Array.from({ length: 251 * 256 }, (_, n) => n % 251));
const records = new Map();

function recordOf(id) {
  if (!records.has(id)) {
    const record = { seen: { requests: 0 } };
    record.begun = new Promise((resolve) => (record.begin = resolve));
    record.ended = new Promise((resolve) => (record.end = resolve));
    records.set(id, record);
  }
  return records.get(id);
}

function fields(raw) {
  const all = {};
  for (let n = 0; n < raw.length; n += 2) (all[raw[n].toLowerCase()] ??= []).push(raw[n + 1]);
  return all;
}

function begin(request) {
  const record = recordOf(request.headers['x-id']);
  const { method, url: target, rawHeaders } = request;
  Object.assign(record.seen, { requests: record.seen.requests + 1, method, target, header: fields(rawHeaders) });
  record.begin();
  return record;
}

async function tell(response, id, until, milliseconds) {
  const record = recordOf(id);
  let timer;
  await Promise.race([record[until], new Promise((resolve) => (timer = setTimeout(resolve, Number(milliseconds))))]);
  clearTimeout(timer);
  if (until === 'ended') records.delete(id);
  response.end(JSON.stringify(record.seen));
}

function read(request, seen) {
  const sum = createHash('sha256');
  let size = 0;
  return new Promise((resolve) => {
    request.on('data', (chunk) => {
      size += chunk.length;
      sum.update(chunk);
    });
    request.on('end', () => {
      Object.assign(seen, { body: `${size} bytes ${sum.digest('hex').slice(0, 8)}`, trailer: fields(request.rawTrailers) });
      resolve(true);
    });
    request.on('error', () => {
      seen.body ??= 'incomplete';
      resolve(false);
    });
  });
}

async function follow(request, response, expects) {
  const record = begin(request);
  const closed = new Promise((resolve) => response.on('close', resolve));
  const steps = request.headers['x-script'].split(' ').map((step) => step.split(':'));
  let body;
  for (const [n, [step, first, second]] of steps.entries()) {
    if (step === 'read') {
      if (expects) response.writeContinue();
      if (!(await (body ?? read(request, record.seen)))) break;
    } else if (step === 'count') {
      let size = 0;
      await new Promise((resolve) => request.on('data', (chunk) => (size += chunk.length)).on('end', resolve));
      response.write(String(size));
    } else if (step === 'inform') {
      if (first === '102') response.writeProcessing();
      else response.writeEarlyHints({ link: `</${n}.css>; rel=preload; as=style` });
    } else if (step === 'set') response.appendHeader(first, second);
    else if (step === 'head') response.writeHead(Number(first));
    else if (step === 'write') {
      for (let left = Number(first); left > 0; left -= pattern.length) {
        if (!response.write(pattern.subarray(0, left)) && !response.destroyed)
          await Promise.race([closed, new Promise((resolve) => response.once('drain', resolve))]);
      }
    } else if (step === 'trailer') response.addTrailers({ 'X-Sum': '2' });
    else if (step === 'end') {
      body = read(request, record.seen); // or else Node.js discards it
      response.end();
    } else if (step === 'pause') await new Promise((resolve) => setTimeout(resolve, Number(first)));
    else if (step === 'await') await closed;
    else if (step === 'abort') response.destroy();
  }
  if (!response.destroyed) response.end();
  record.seen.end = 'ended';
  record.end();
}

const server = http.createServer((request, response) => {
  const { 'x-ask': ask, 'x-ping': ping } = request.headers;
  if (ask) tell(response, ...ask.split(' '));
  else if (ping || !request.headers['x-script']) response.setHeader('X-Ping', ping ?? '').end();
  else follow(request, response, false);
});
server.on('checkContinue', (request, response) => follow(request, response, true));
server.on('upgrade', (request, socket) => {
  const record = begin(request);
  let left = Number(request.headers['x-script'].split(':')[1]);
  socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n');
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    socket.write(chunk);
    left -= chunk.length;
    if (left > 0) return;
    socket.end();
    record.seen.end = 'ended';
    record.end();
  });
});
server.keepAliveTimeout = 60_000; // a busy client may be late with its next request
server.listen(process.env.PORT ?? 3000, process.env.HOST);
