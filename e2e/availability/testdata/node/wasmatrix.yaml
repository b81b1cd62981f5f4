app: node
components:
  web:
    module: server.mjs
    http: /node
    process: true
    volume: /data
    count: 2
    capability: {sql: [sql:read, sql:write]}
