app: pair
components:
  web:
    module: server.js
    project: .
    http: /
    count: "${N:-2}"
    writable-files: true
    early-commits: "${EARLY:-false}"
    env: {V: "${V:-1}"}
    capability: {sql: [sql:read, sql:write]}
  nightly:
    module: scripts/report.js
    project: .
    schedule: "${AT:-0 3 1 1 *}"
    capability: {sql: [sql:read, sql:write]}
