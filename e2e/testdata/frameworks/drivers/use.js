import nodemailer from 'nodemailer';
import pg from 'pg';
import postgres from 'postgres';

export async function use({ database, mail }) {
  const client = new pg.Client(database);
  await client.connect();
  const { rows } = await client.query("SELECT $1::text AS text, '{1,2}'::int[] AS list, length(repeat('x', n)) FROM generate_series(1, 3) n", ['ü']);
  const failure = await client.query('SELECT 1/0').catch((error) => error.code);
  await client.end();

  const sql = postgres(database.split('&')[0]);
  const [{ long }] = await sql.begin((tx) => tx`SELECT repeat(${'ab'}, 200000) AS long`);
  await sql.end();

  const transport = nodemailer.createTransport({ ...mail, requireTLS: true, auth: { user: 'app', pass: 'test' }, tls: { rejectUnauthorized: false } });
  const sent = await transport.sendMail({ from: 'a@example.com', to: 'b@example.com', subject: 'Grüße', attachments: [{ filename: 'a', content: long }] });
  return { rows, failure, long: long.length, accepted: sent.accepted, response: sent.response };
}
