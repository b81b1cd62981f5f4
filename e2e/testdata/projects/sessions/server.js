// Each upload answers with the number of uploads in its session, and with the path of the last one.
const Database = require('better-sqlite3');
const express = require('express');
const session = require('express-session');
const multer = require('multer');
const Store = require('better-sqlite3-session-store')(session);

const store = new Store({ client: new Database('sessions.db') });
express()
  .use('/uploads', express.static('uploads'))
  .get('/', (_, res) => res.send('first edition'))
  .use(session({ store, secret: 'of a test', resave: false, saveUninitialized: false }))
  .post('/', multer({ dest: 'uploads' }).single('file'), (req, res) => {
    req.session.uploads = (req.session.uploads ?? 0) + 1;
    req.session.save(() => res.send(`${req.session.uploads} /uploads/${req.file.filename}`));
  })
  .listen(3000);
