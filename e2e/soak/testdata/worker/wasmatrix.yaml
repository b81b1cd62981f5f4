app: worker
migrations: migrations
components:
  web:
    module: index.js
    count: 2
    http: worker.test/
    capability:
      sql: [sql:read, sql:write]
      kv: [kv:read, kv:write, kv:delete]
      blob: [blob:read, blob:write, blob:delete]
      queue: [queue:send]
  courier:
    module: index.js
    queue: worker
    capability: {sql: [sql:read, sql:write]}
  chore:
    module: index.js
    schedule: "@every 2s"
    capability: {queue: [queue:send]}
