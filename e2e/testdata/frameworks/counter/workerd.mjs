// Serves this Worker in workerd alone, with its objects on the disk. Miniflare would add Workers of its own.
import { spawn } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import workerd from 'workerd';

const { DATA, HOST, PORT } = process.env;
copyFileSync('index.js', `${DATA}/index.js`);
writeFileSync(
  `${DATA}/config.capnp`,
  `using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    sockets = [(name = "http", address = "${HOST}:${PORT}", http = (), service = "main")],
    services = [(name = "disk", disk = (path = "${DATA}", writable = true)), (name = "main", worker = (
      modules = [(name = "index.js", esModule = embed "index.js")], compatibilityDate = "2026-06-01",
      durableObjectNamespaces = [(className = "Counter", uniqueKey = "counter", enableSql = true)],
      durableObjectStorage = (localDisk = "disk"), bindings = [(name = "COUNTER", durableObjectNamespace = "Counter")]))]);`,
);
const child = spawn(workerd.default, ['serve', `${DATA}/config.capnp`], { stdio: 'inherit' });
process.on('SIGTERM', () => child.kill('SIGKILL'));
