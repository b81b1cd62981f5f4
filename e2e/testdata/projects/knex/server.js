const express = require('express');
const knex = require('knex')(require('./knexfile'));

express()
  .use(express.json())
  .get('/', async (_request, response) => response.json(await knex('notes').orderBy('id')))
  .get('/migrations', async (_request, response) => response.json(await knex.migrate.list()))
  .post('/notes', async (request, response) => {
    const insert = (t) => Promise.all(request.body.map((text) => t('notes').insert({ text }, ['id'])));
    await knex.transaction(insert).then(
      (ids) => response.status(201).json(ids),
      ({ code, message }) => response.status(409).json({ code, message }),
    );
  })
  .listen(process.env.PORT ?? 3000);
