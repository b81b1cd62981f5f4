app: worker
migrations: migrations
components:
  web:
    module: index.js
    http: /worker
    capability: {sql: [sql:read, sql:write], kv: [kv:read, kv:write], blob: [blob:read, blob:write]}
