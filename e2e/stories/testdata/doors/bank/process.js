import { createServer } from 'node:http';

createServer((_, response) => response.end('in process')).listen(8080);
