app: ${APP}
components:
  web:
    module: server.js
    project: .
    http: /${APP}
    count: ${COUNT}
    early-commits: true
    env: {VERSION: "${VERSION:-0}"}
    capability: {sql: [sql:read, sql:write]}
