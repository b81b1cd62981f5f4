const axios = require('axios');
const bcrypt = require('bcrypt');
const bcryptjs = require('bcryptjs');
const Database = require('better-sqlite3');
const express = require('express');
const { once } = require('events');
const fs = require('fs');
const path = require('path');
const { WebSocket, WebSocketServer } = require('ws');

require('dotenv').config({ quiet: true });
const data = process.env.DATA ?? path.join(__dirname, 'data');
fs.mkdirSync(data, { recursive: true });
const db = new Database(path.join(data, 'notes.db'));
db.pragma('journal_mode = WAL');
db.exec('CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT UNIQUE)');
db.function('shout', (text) => text.toUpperCase());
const insert = db.prepare('INSERT INTO notes (text) VALUES (@text) RETURNING id, shout(text) AS text');

app = express(); // many apps lack a declaration somewhere
app.set('view engine', 'ejs');
app.use(require('morgan')('tiny'), require('helmet')(), require('cors')(), require('compression')({ threshold: 0 }));
app.use(require('express-session')({ secret: 'test', resave: false, saveUninitialized: false }));
app.use(express.json(), express.static(path.join(__dirname, 'public')));

app.get('/', (req, res) => res.render('page', { notes: db.prepare('SELECT * FROM notes').all() }));
app.post('/notes', (req, res) => res.json(db.transaction((all) => all.map((text) => insert.get({ text })))(req.body)));
app.get('/visits', (req, res) => res.json((req.session.visits = (req.session.visits ?? 0) + 1)));
app.post('/upload', require('multer')({ dest: data }).single('file'), (req, res) => res.sendFile(req.file.path));

app.get('/values', (req, res) => {
  const query = db.prepare('SELECT ? AS n, ?, ?, 1e999 > 0, 9007199254740993, $2 || $1, typeof(?)');
  const args = [1.5, Buffer.from('ab'), null, 7n, { 1: 'x', 2: 'y' }];
  const failure = (f) => {
    try {
      return f();
    } catch (error) {
      return [error.name, error.code, error.message];
    }
  };
  res.json([
    query.raw().get(...args),
    query.safeIntegers().get(...args).map(String),
    insert.columns().map(({ name, type }) => [name, type]),
    ['SELECT nothing FROM notes', 'SELECT 1; SELECT 2', 'SELECT ?', 'SELECT :a', 'DELETE FROM notes'].map((text) => failure(() => db.prepare(text).get())),
    db.prepare('UPDATE notes SET text = text').run(),
    db.prepare('CREATE TABLE IF NOT EXISTS others (a)').run().changes,
    db.pragma('foreign_keys', { simple: true }),
  ]);
});

app.get('/passwords', async (req, res) => {
  const passwords = ['', 'pässword 😀', 'a\0b', '\ud800', 'x'.repeat(71) + 'ü', '0123456789'.repeat(26)];
  const hashes = [bcrypt, bcryptjs].flatMap((one) => ['a', 'b'].flatMap((minor) => passwords.map((p) => one.hashSync(p, `$2${minor}$04$abcdefghijklmnopqrstuv`))));
  const fresh = await bcrypt.hash('secret', 8);
  res.json([hashes, await bcryptjs.compare('secret', fresh), await bcrypt.compare('other', fresh), await bcrypt.compare('a', 'b')]);
});

// The server is its own client.
app.get('/clients', async (req, res) => {
  const own = `127.0.0.1:${server.address().port}`;
  const socket = new WebSocket(`ws://${own}/socket`);
  await once(socket, 'open');
  socket.send('ä'.repeat(100_000));
  const [echo] = await once(socket, 'message');
  socket.close(4000, 'done');
  const [code] = await once(socket, 'close');
  const chat = require('socket.io-client')(`http://${own}`);
  await once(chat.io.engine, 'upgrade');
  const sum = await chat.emitWithAck('add', 1, 2);
  chat.close();
  const { data: style, headers } = await axios.get(`http://${own}/style.css`, { proxy: false });
  res.json([echo.length, socket.extensions, code, sum, style, headers.vary]);
});

app.use((error, req, res, next) => res.status(error.status ?? 409).json(error.code ?? error.type ?? error.stack));

const server = require('http').Server(app);
const echoes = new WebSocketServer({ noServer: true, perMessageDeflate: true });
server.on('upgrade', (req, socket, head) => {
  if (req.url === '/socket') echoes.handleUpgrade(req, socket, head, (ws) => ws.on('message', (data, binary) => ws.send(data, { binary })));
});
require('socket.io')(server).on('connection', (client) => client.on('add', (a, b, reply) => reply(a + b)));

if (require.main === module) server.listen(process.env.PORT, process.env.HOST);
