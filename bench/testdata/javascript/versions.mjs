// A server with a database, whose variable FAULT makes it a bad version.
import { createServer } from "node:http";
import { DatabaseSync } from "node:sqlite";

const { FAULT, KEY } = process.env;
const db = new DatabaseSync("/data/shop.db");
const visit = db.prepare("INSERT INTO visits DEFAULT VALUES");
if (FAULT === "crash" || KEY !== "right-key") throw new Error("this version is broken");
if (FAULT === "hang") await new Promise(() => setInterval(() => {}, 60_000));

createServer((request, response) => {
  if (request.url === "/up") response.statusCode = FAULT === "check" ? 500 : 200;
  else visit.run();
  response.end();
}).listen(3000);
