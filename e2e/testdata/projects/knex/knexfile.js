module.exports = {
  client: 'better-sqlite3',
  connection: { filename: './db.sqlite' },
  useNullAsDefault: true,
  migrations: { loadExtensions: ['.js', '.mjs'] },
};
