// A chat for Node.js. Its WebSockets only listen, so it needs no package.
const { createHash } = require('node:crypto');
const fs = require('node:fs');
const { DatabaseSync } = require('node:sqlite');

const db = new DatabaseSync('chat.db');
db.exec('CREATE TABLE IF NOT EXISTS lines (text)');
const sockets = new Set();
const waiting = [];

const server = require('node:http').createServer((req, res) => {
  const [, action, text] = req.url.split('/');
  switch (action) {
    case 'wait':
      waiting.push(res);
      return res.flushHeaders();
    case 'say':
      fs.appendFileSync('said', text);
      db.prepare('INSERT INTO lines VALUES (?)').run(text);
      for (const socket of sockets) socket.write(Buffer.from([0x81, text.length, ...Buffer.from(text)]));
      for (const other of waiting.splice(0)) other.end(text);
      return res.end('said');
    case 'sockets':
      return res.end(`${sockets.size}`);
    case 'file':
      return fs.createReadStream(`${__dirname}/${text}`).pipe(res);
    case 'hang':
      for (;;);
  }
  res.end(db.prepare('SELECT group_concat(text) AS texts FROM lines').get().texts);
});

server.on('upgrade', (req, socket) => {
  const accept = createHash('sha1').update(`${req.headers['sec-websocket-key']}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest('base64');
  socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`);
  sockets.add(socket);
  socket.on('end', () => socket.end()).on('close', () => sockets.delete(socket)).resume();
});

process.on('SIGTERM', () => server.close(() => fs.writeFileSync('stopped', 'in order')));
server.listen(process.env.PORT);
