app: pocketbase
components:
  web:
    module: .
    args: [serve, --dir, /data]
    env: {PORT: "8090"}
    process: true
    volume: /data
    early-commits: true
    http: /
    capability: {sql: [sql:read, sql:write]}
