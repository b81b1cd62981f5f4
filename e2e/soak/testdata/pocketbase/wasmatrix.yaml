app: pocketbase
components:
  web:
    module: .
    args: [serve, --dir, /data]
    process: true
    volume: /data
    http: pocketbase.test/
    capability: {sql: [sql:read, sql:write]}
