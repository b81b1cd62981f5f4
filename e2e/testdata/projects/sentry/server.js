// The test's server at PEER takes Sentry's reports, and echoes other requests.
const Sentry = require('@sentry/node');

Sentry.init({ dsn: `http://key@${process.env.PEER}/1` });

const { once } = require('node:events');
const express = require('express');
const undici = require('undici');

const app = express();

app.use((request, _response, next) => {
  if (request.query.user) Sentry.setUser({ username: request.query.user });
  next();
});

app.get('/', (_request, response) => response.send('ready'));

// Two requests with ?meet fail only after both have set their user.
app.get('/fail/:name', async (request) => {
  if ('meet' in request.query && !app.emit('met')) await once(app, 'met');
  throw new Error(request.params.name);
});

app.post('/undici', async (request, response) => {
  const url = `http://${process.env.PEER}/echo`;
  const { statusCode, body } = await undici.request(url, { method: 'POST', body: request });
  const fetched = await undici.fetch(url, { method: 'POST', body: await body.text() });
  const text = await fetched.text();
  setImmediate(() => response.status(statusCode).send(text)); // after undici has cleaned up
});

Sentry.setupExpressErrorHandler(app);
app.listen(process.env.PORT ?? 3000);
