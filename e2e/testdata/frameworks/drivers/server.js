import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { use } from './use.js';

createServer(async (req, res) => {
  res.setHeader('content-type', 'application/json').end(req.method === 'POST' && JSON.stringify(await use(await json(req))));
}).listen(process.env.PORT, process.env.HOST);
