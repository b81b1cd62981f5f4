const fs = require('node:fs');
const argon2 = require('argon2');
const express = require('express');
const { DataTypes, Sequelize } = require('sequelize');

const log = require('pino')({
  base: null,
  timestamp: false,
  transport: {
    targets: [
      { target: 'pino-pretty', options: { destination: 'pretty.log', colorize: false, append: false } },
      { target: './levels.mjs', level: 'warn' },
    ],
  },
});
const sequelize = new Sequelize({ dialect: 'sqlite', storage: 'data/app.db', logging: false, define: { timestamps: false } });
const User = sequelize.define('User', {
  name: { type: DataTypes.STRING, unique: true },
  hash: DataTypes.STRING,
  joined: DataTypes.DATE,
  active: { type: DataTypes.BOOLEAN, defaultValue: true },
});
const logs = () => ['pretty.log', 'levels.log'].map((name) => fs.readFileSync(name, 'utf8'));

async function register(name) {
  const hash = await argon2.hash(name);
  return sequelize.transaction(async (transaction) => {
    await User.create({ name, hash, joined: new Date(0) }, { transaction });
    await new Promise((done) => setTimeout(done, 20));
  });
}

const app = express()
  .use(express.json())
  .get('/', (_request, response) => response.send('first edition'))
  .post('/api', async ({ body: names }, response) => {
    const results = await Promise.allSettled(names.map(register));
    const users = await User.findAll({ order: ['name'], attributes: { exclude: ['id'] } });
    for (const user of users) user.hash = await argon2.verify(user.hash, user.name);
    log.warn({ count: users.length }, 'registered');
    while (logs().includes('')) await new Promise((done) => setTimeout(done, 20));
    response.json({ users, errors: results.flatMap(({ reason }) => reason?.name ?? []), logs: logs() });
  });

sequelize.sync({ alter: true }).then(() => app.listen(process.env.PORT ?? 3000));
