// A server with every kind of output. At its start, it does what the variable AT_START lists, and
// then ends as ENDING says. /do/ACTION/NAME does one thing, and /all shows everything that lasts.
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import { DatabaseSync } from "node:sqlite";
import { env, job, publish, subscribe } from "wasmatrix:app";

const db = new DatabaseSync("/data/shop.db");
db.exec("PRAGMA busy_timeout = 10000; CREATE TABLE IF NOT EXISTS notes (name TEXT PRIMARY KEY)");
const note = (name) => db.prepare("INSERT OR IGNORE INTO notes (name) VALUES (?)").run(name);
const page = "http://shop.test/page";
const [host, port] = process.env.OUTSIDE.split(":");

const actions = {
  row: note,
  deleteRow: (name) => db.prepare("DELETE FROM notes WHERE name = ?").run(name),
  table: (name) => db.exec(`CREATE TABLE IF NOT EXISTS t_${name} (v)`),
  database: (name) => {
    const other = new DatabaseSync(`/data/${name}.db`);
    other.exec("CREATE TABLE IF NOT EXISTS t (v)");
    other.close();
  },
  deleteDatabase: (name) => fs.rmSync(`/data/${name}.db`, { force: true }),
  file: (name) => fs.writeFileSync(`/data/${name}.txt`, process.env.VERSION),
  largeFile: (name) => fs.writeFileSync(`/data/${name}.bin`, Buffer.alloc(1_200_000, process.env.VERSION)),
  deleteFiles: (name) => {
    for (const ending of ["txt", "bin"]) fs.rmSync(`/data/${name}.${ending}`, { force: true });
  },
  key: (name) => env.KV.put(name, process.env.VERSION),
  deleteKey: (name) => env.KV.delete(name),
  blob: (name) => env.BUCKET.put(name, process.env.VERSION),
  deleteBlob: (name) => env.BUCKET.delete(name),
  job: (name) => env.QUEUE.send(name, { queue: "trial" }),
  jobWithRow: (name) => {
    db.exec("BEGIN IMMEDIATE");
    note(name);
    job("trial", name).run();
    db.exec("COMMIT");
  },
  message: (name) => publish("news", name),
  request: (name) => fetch(`http://${process.env.OUTSIDE}/${name}`).catch(console.log),
  mail: () => new Promise((done) => net.connect(+port, host, done).on("error", done)),
  cache: (name) => caches.default.put(page, new Response(name, { headers: { "cache-control": "max-age=3600" } })),
  callApp: (name) => fetch(`http://twin.internal/do/row/called_${name}`).catch(console.log),
};

async function all() {
  const files = {};
  for (const name of fs.readdirSync("/data").sort()) {
    files[name] = /\.(txt|bin)$/.test(name) ? fs.readFileSync(`/data/${name}`, "utf8").slice(-20) : "";
  }
  const keys = {};
  for (const { name } of (await env.KV.list()).keys) keys[name] = await env.KV.get(name);
  const blobs = {};
  for (const { key } of (await env.BUCKET.list()).objects) blobs[key] = await (await env.BUCKET.get(key)).text();
  const rows = db.prepare("SELECT * FROM notes ORDER BY name").all();
  const tables = db.prepare("SELECT sql FROM sqlite_schema WHERE name NOT LIKE '%wasmatrix%' ORDER BY name").all();
  const cached = await (await caches.default.match(page))?.text();
  return JSON.stringify({ rows, tables, files, keys, blobs, cached });
}

if (process.env.VERSION === "1") subscribe("news", (message) => note(`heard ${message.text()}`));
for (const step of (process.env.AT_START ?? "").split(" ").filter(Boolean)) {
  const [action, name] = step.split("/");
  await actions[action](name);
}
if (process.env.VERSION !== "1") await new Promise((done) => setTimeout(done, 1500)); // for a fault to hit the trial
console.log(`the trial sees ${await all()}`);
if (process.env.ENDING === "crash") throw new Error("the new version is broken");

http
  .createServer(async (request, response) => {
    const [, what, action, name] = request.url.split("/");
    if (what === "do") await actions[action](name);
    if (what === "up" && process.env.ENDING === "unhealthy") response.statusCode = 500;
    response.end(what === "all" ? await all() : process.env.VERSION);
  })
  .listen(3000);
