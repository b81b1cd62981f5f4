// Logs a line for each request, as most servers do.
export default {
  fetch(request) {
    console.log(`${request.method} ${request.url} at ${Date.now()}`);
    return new Response('hello\n');
  },
};
