import Fastify from 'fastify';
import { prisma } from '@/db';

await Fastify()
  .get('/', () => 'first edition')
  .post<{ Body: string[] }>('/api', async ({ body: names }) => {
    const create = (name: string) => prisma.user.create({ data: { name, joined: new Date(0) } });
    const refused = await prisma.$transaction(names.map(create)).catch((error) => error.code);
    await prisma.$transaction([...new Set(names)].map(create));
    return { refused, users: await prisma.user.findMany() };
  })
  .listen({ port: Number(process.env.PORT ?? 3000) });
