// Answers HTTP requests with "hello", as a component of StarlingMonkey and in workerd.
addEventListener('fetch', (event) =>
  event.respondWith(new Response('hello\n', { headers: { 'Content-Type': 'text/plain' } })),
);
