app: store
migrations: ${MIGRATIONS:-migrations}
components:
  api:
    module: index.js
    http: /
    env: {VERSION: "${VERSION:-1}", COLUMN: "${COLUMN:-options}"}
    secret: [API_KEY=store.key]
    capability:
      sql: [sql:read, sql:write]
      kv: [kv:read, kv:write]
      blob: [blob:read, blob:write]
      queue: [queue:send]
  mailer:
    module: index.js
    queue: mail
    attempts: 1
    capability: {blob: [blob:read]}
  report: {module: index.js, schedule: "0 4 29 2 *"}
  archive: {module: archive, process: true, volume: /data}
