app: "${APP}"
components:
  web:
    module: .
    process: true
    volume: /data
    http: "/${APP}"
    capability: {sql: [sql:read, sql:write], kv: [kv:read, kv:write, kv:delete], blob: [blob:read, blob:write, blob:delete]}
