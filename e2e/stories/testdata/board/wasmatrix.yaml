app: board
migrations: migrations
components:
  api:
    module: index.js
    http: /api
    count: 3
    env: {VERSION: "${VERSION:-1}"}
    capability:
      sql: [sql:read, sql:write]
      kv: [kv:read, kv:write]
      blob: [blob:read, blob:write]
      queue: [queue:send]
  worker:
    module: index.js
    queue: posts
    capability: {sql: [sql:read, sql:write]}
  page: {static: public, http: /, count: 3}
