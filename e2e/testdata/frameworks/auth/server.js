import { DatabaseSync } from 'node:sqlite';
import { betterAuth } from 'better-auth';
import { getMigrations } from 'better-auth/db/migration';
import { toNodeHandler } from 'better-auth/node';
import Fastify from 'fastify';

const options = {
  database: new DatabaseSync(`${process.env.DATA ?? import.meta.dirname}/auth.db`),
  baseURL: 'http://app.test',
  secret: '9f3c1a7e5b2d8046c7e1f9a35d2b60487a1c',
  emailAndPassword: { enabled: true },
  rateLimit: { enabled: false },
  telemetry: { enabled: false },
};
await (await getMigrations(options)).runMigrations();
const handle = toNodeHandler(betterAuth(options));

const app = Fastify({ logger: true });
app.addHook('onRequest', async (request, reply) => {
  if (request.url.startsWith('/api/auth/')) await handle(request.raw, reply.hijack().raw);
});
app.post('/api', { schema: { body: { type: 'object', required: ['n'], properties: { n: { type: 'integer' } } } } }, async ({ body }) => body);
await app.listen({ port: process.env.PORT, host: process.env.HOST });
