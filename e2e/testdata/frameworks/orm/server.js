import { mkdirSync } from 'node:fs';
import { PrismaBetterSqlite3 } from '@prisma/adapter-better-sqlite3';
import Fastify from 'fastify';
import { PrismaClient } from './generated/index.js';

const data = process.env.DATA ?? './data';
mkdirSync(data, { recursive: true });
const prisma = new PrismaClient({ adapter: new PrismaBetterSqlite3({ url: `file:${data}/items.db` }) });
await prisma.$executeRaw`CREATE TABLE IF NOT EXISTS Item (id INTEGER PRIMARY KEY, name TEXT, price REAL, added DATETIME)`;
await prisma.item.deleteMany();
await prisma.item.createMany({ data: Array.from({ length: 50 }, (_, id) => ({ id, name: `row <${id}>`, price: id * 1.25, added: new Date(1e12) })) });

await Fastify()
  .get('/', () => prisma.item.findMany({ where: { price: { gte: 0 } }, orderBy: { id: 'asc' } }))
  .listen({ port: Number(process.env.PORT), host: process.env.HOST });
