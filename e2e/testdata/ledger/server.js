// A POST appends its body to a file that stays open, a PUT writes it at the offset in the path, and
// a GET returns the file. Only a POST to /sync syncs.
const fs = require('node:fs');

const ledger = fs.openSync('/data/ledger', 'a');

const methods = {
  GET: () => fs.readFileSync('/data/ledger'),
  POST(body, path) {
    fs.writeSync(ledger, body);
    if (path === '/sync') fs.fsyncSync(ledger);
  },
  PUT(body, path) {
    const file = fs.openSync('/data/ledger', 'r+');
    fs.writeSync(file, body, 0, body.length, Number(path.slice(1)));
    fs.closeSync(file);
  },
};

require('node:http')
  .createServer((request, response) => {
    const parts = [];
    request.on('data', (part) => parts.push(part));
    request.on('end', () => response.end(methods[request.method](Buffer.concat(parts), request.url)));
  })
  .listen(8080);
