# Version 0.6 deploys this app, so it must use no later feature.
app: diary
components:
  web:
    module: server.js
    project: .
    process: true
    volume: /data
    database: /data/app.db
    early-commits: true
    http: diary.example.test/
    capability: {sql: [sql:read, sql:write]}
