// A PUT is an upload to the volume. A POST to /save writes a small file, and other requests change nothing.
const fs = require('node:fs');

require('node:http')
  .createServer((request, response) => {
    if (request.method === 'PUT') return request.pipe(fs.createWriteStream('/data/upload')).on('close', () => response.end());
    if (request.url === '/save') fs.writeFileSync('/data/note', String(Date.now()));
    response.end('hello');
  })
  .listen(8080);
