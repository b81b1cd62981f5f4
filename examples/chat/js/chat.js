// Passes questions on to the API of a language model, and streams the answers.
// docs/reference/building-guests.md says how to build it.
import { getEnvironment } from 'wasi:cli/environment@0.2.10';

addEventListener('fetch', (event) => event.respondWith(chat(event.request)));

async function chat(request) {
  const env = Object.fromEntries(getEnvironment());
  const { question } = await request.json();
  return fetch(env.API_URL, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${env.API_KEY}` },
    body: JSON.stringify({ model: env.MODEL, stream: true, messages: [{ role: 'user', content: question }] }),
  });
}
