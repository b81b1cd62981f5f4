import express from 'express';

const rows = (word) => Array.from({ length: 50 }, (_, id) => ({ id, name: `${word} <${id}>`, price: (id * 1.25).toFixed(2) }));

express()
  .set('view engine', 'ejs')
  .enable('view cache')
  .get('/', (req, res) => res.render('page', { rows: rows(req.query.word ?? 'row') }))
  .listen(process.env.PORT, process.env.HOST);
