app: go
components:
  web:
    module: .
    http: /go
    process: true
    volume: /data
    capability: {sql: [sql:read, sql:write]}
