app: pocketbase
components:
  web:
    module: .
    args: [serve, --dir, /data]
    process: true
    volume: /data
    early-commits: true
    http: /
    capability: {sql: [sql:read, sql:write]}
