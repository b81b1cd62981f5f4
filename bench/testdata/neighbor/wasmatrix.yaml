app: "${APP}"
components:
  api:
    module: app.js
    http: "/${APP}"
    capability: {sql: [sql:read, sql:write], kv: [kv:read, kv:write], blob: [blob:read, blob:write]}
