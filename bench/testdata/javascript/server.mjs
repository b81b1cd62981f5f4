// A server for Node.js that does ordinary work.
import { createServer } from 'node:http';
import { page, validate } from './libraries.js';

createServer((request, response) => {
  if (request.url === '/page') response.end(page());
  else if (request.url === '/validate') response.end(JSON.stringify(validate()));
  else response.end('first\n');
}).listen(process.env.PORT);
