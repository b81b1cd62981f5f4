app: process
components:
  web:
    module: .
    process: true
    volume: /
    http: process.test/
    capability: {sql: [sql:read, sql:write]}
