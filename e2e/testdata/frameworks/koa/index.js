import { httpServerHandler } from 'cloudflare:node';
import { Readable } from 'node:stream';
import express from 'express';
import Koa from 'koa';
import { rows } from '../rows.js';

const api = express().post('/api', express.json(), (req, res) => res.status(201).cookie('a', '1').cookie('b', '2').json(req.body));

const app = new Koa().use((ctx) => {
  if (ctx.path === '/api') {
    ctx.respond = false;
    return api(ctx.req, ctx.res);
  }
  ctx.assert(ctx.path === '/', 404);
  ctx.type = 'text';
  ctx.body = Readable.from(rows(ctx.query.word).map((r) => `${r.name}\n`));
});
app.listen(3000);

export default httpServerHandler({ port: 3000 });
