# Version 0.5 deploys this app, so it must use no later feature.
app: gallery
components:
  web:
    module: server.js
    project: .
    process: true
    volume: /data
    http: gallery.example.test/
    capability: {sql: [sql:read, sql:write]}
