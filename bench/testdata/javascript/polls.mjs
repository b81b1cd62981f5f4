// A server with long polls, which it ends at SIGTERM. So does /publish.
import { createServer } from 'node:http';

const polls = [];
function endPolls() {
  for (const response of polls.splice(0)) response.end('news');
}

const server = createServer((request, response) => {
  if (request.url === '/poll') polls.push(response);
  else if (request.url === '/publish') response.end(endPolls());
  else response.end('ok');
}).listen(3000);

process.on('SIGTERM', () => {
  endPolls();
  server.close();
});
