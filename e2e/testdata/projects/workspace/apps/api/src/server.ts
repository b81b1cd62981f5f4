import { highlight } from '@shop/code';
import express from 'express';

express()
  .use(express.json(), express.static('public'))
  .get('/', (_request, response) => response.send('first edition'))
  .post('/api', async ({ body }, response) => response.send(await highlight(JSON.stringify(body))))
  .listen(process.env.PORT ?? 3000);
