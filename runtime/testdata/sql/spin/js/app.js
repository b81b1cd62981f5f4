// Uses the three databases through Spin's SDK, which is unpacked in the directory package.
import * as Mysql from './package/lib/mysql.js';
import * as Postgres from './package/lib/postgres.js';
import * as Sqlite from './package/lib/sqlite.js';

addEventListener('fetch', (event) => {
  const results = [
    Sqlite.openDefault().execute('SELECT ? + 1 AS v', [1]),
    Postgres.open('sql2').query("SELECT $1 || 'b' AS v", ['a']),
    Mysql.open('sql22').query("SELECT concat(?, 'b') AS v", ['a']),
  ];
  event.respondWith(new Response(results.map((r) => r.rows[0].v).join(' ')));
});
