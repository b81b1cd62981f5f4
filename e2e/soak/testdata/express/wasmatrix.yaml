app: express
components:
  web:
    module: server.js
    process: true
    volume: /
    http: express.test/
    capability: {sql: [sql:read, sql:write]}
