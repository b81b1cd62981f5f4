export class Tested {
  constructor(ctx) {
    this.sql = ctx.storage.sql;
  }

  open(rows) {
    this.sql.exec('CREATE TABLE IF NOT EXISTS t (n)');
    this.cursor = this.sql.exec(
      'WITH s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ?) SELECT n, zeroblob(400000) AS b FROM s',
      rows,
    );
    return this.cursor.next().value.n;
  }

  copy() {
    for (const [n] of this.cursor.raw()) this.sql.exec('INSERT INTO t VALUES (?)', n);
    return [this.cursor.rowsRead, this.sql.exec('SELECT sum(n) AS sum FROM t').one().sum];
  }
}

export default {
  async fetch(_, env) {
    const object = env.OBJECTS.getByName('a');
    // These are more abandoned cursors than an app may have open.
    for (let n = 0; n < 130; n++) await object.open(4);
    return Response.json([await object.open(100), await object.copy()]);
  },
};
