import { PrismaD1 } from '@prisma/adapter-d1';
import { PrismaClient } from './generated/client';

export default {
  async fetch(request, env) {
    const prisma = new PrismaClient({ adapter: new PrismaD1(env.DB) });
    if (request.method === 'GET') return Response.json(await prisma.user.findMany({ include: { posts: true, _count: true } }));
    await env.DB.exec(`CREATE TABLE IF NOT EXISTS User (id INTEGER PRIMARY KEY, email TEXT UNIQUE)
      CREATE TABLE IF NOT EXISTS Post (id INTEGER PRIMARY KEY, title TEXT, written DATETIME, userId INTEGER)`);
    const data = { ...(await request.json()), posts: { create: [{ title: 'Grüße', written: new Date(1e12) }] } };
    return Response.json(await prisma.user.create({ data }).catch(({ name, code }) => ({ name, code })));
  },
};
