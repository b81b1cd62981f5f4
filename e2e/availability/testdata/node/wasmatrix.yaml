app: node
components:
  web:
    module: server.mjs
    http: /node
    process: true
    volume: /data
    capability: {sql: [sql:read, sql:write]}
