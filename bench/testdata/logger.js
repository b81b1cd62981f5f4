// Logger appends to log files in its volume. The path of a request is /VERB/FILE/NUMBER.
const fs = require('node:fs');
const { randomUUID } = require('node:crypto');

const line = () => `${new Date().toISOString()} info request=${randomUUID()} GET /orders 200 in ${Math.random().toFixed(3)}s\n`;
let timer;

const verbs = {
  fill(file, bytes) {
    fs.writeFileSync(file, Buffer.alloc(bytes, line()));
  },
  log(file, perSecond) {
    clearInterval(timer);
    if (perSecond > 0) timer = setInterval(() => fs.appendFileSync(file, line()), 1000 / perSecond);
  },
  append(file) {
    fs.appendFileSync(file, line());
  },
};

require('node:http')
  .createServer((request, response) => {
    const [, verb, file, number] = request.url.split('/');
    verbs[verb](`/data/${file}`, Number(number));
    response.end();
  })
  .listen(8080);
