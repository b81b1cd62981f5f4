// Runs its argument as the body of an asynchronous function, which can use Spin's interfaces.
import environment from 'wasi:cli/environment@0.2.12';
import stdout from 'wasi:cli/stdout@0.2.12';
import sqlite2 from 'fermyon:spin/sqlite@2.0.0';
import postgres2 from 'fermyon:spin/postgres@2.0.0';
import mysql2 from 'fermyon:spin/mysql@2.0.0';
import sqlite3 from 'spin:sqlite/sqlite@3.1.0';
import postgres3 from 'spin:postgres/postgres@3.0.0';
import postgres4 from 'spin:postgres/postgres@4.2.0';
import mysql3 from 'spin:mysql/mysql@3.0.0';
import kv2 from 'fermyon:spin/key-value@2.0.0';
import kv3 from 'spin:key-value/key-value@3.0.0';
import variables2 from 'fermyon:spin/variables@2.0.0';
import variables3 from 'spin:variables/variables@3.0.0';
import redis2 from 'fermyon:spin/redis@2.0.0';
import redis3 from 'spin:redis/redis@3.0.0';
import mqtt2 from 'fermyon:spin/mqtt@2.0.0';
import mqtt3 from 'spin:mqtt/mqtt@3.0.0';
import llm from 'fermyon:spin/llm@2.0.0';
import buckets from 'wasi:keyvalue/store@0.2.0-draft2';
import batch from 'wasi:keyvalue/batch@0.2.0-draft2';

// show writes variants as tag(value), and everything else much like JSON.
function show(v) {
  if (v?.tag) return v.val === undefined ? v.tag : `${v.tag}(${show(v.val)})`;
  if (Array.isArray(v) || v instanceof Uint8Array) return `[${Array.from(v, show).join(' ')}]`;
  if (v instanceof Error) return v.payload ? show(v.payload) : `${v}\n${v.stack}`;
  if (v && typeof v === 'object') return `{${Object.values(v).map(show).join(' ')}}`;
  return String(v);
}

function print(...values) {
  const bytes = unescape(encodeURIComponent(values.map(show).join(' ') + '\n'));
  stdout.getStdout().blockingWriteAndFlush(Uint8Array.from(bytes, (c) => c.charCodeAt(0)));
}

// attempt prints what a function returns or throws.
async function attempt(f) {
  try {
    print(await f());
  } catch (e) {
    print(e);
  }
}

// all reads the result of an asynchronous query.
async function all(query) {
  const [columns, stream, end] = await query;
  const rows = [];
  for await (const row of stream) rows.push(row);
  return { columns, rows, end: await end.read() };
}

const v = (tag, val) => ({ tag, val });

export const run = {
  async run() {
    const scope = {
      sqlite2, sqlite3, postgres2, postgres3, postgres4, mysql2, mysql3, kv2, kv3, variables2, variables3, redis2, redis3,
      mqtt2, mqtt3, llm, buckets, batch, print, attempt, all, v,
    };
    const AsyncFunction = all.constructor;
    await new AsyncFunction(...Object.keys(scope), environment.getArguments()[1])(...Object.values(scope)).catch(print);
  },
};
