app: relay
components:
  web:
    module: server.js
    project: .
    process: true
    volume: /data
    early-commits: true
    http: relay.example.test/
    capability: {sql: [sql:read, sql:write]}
