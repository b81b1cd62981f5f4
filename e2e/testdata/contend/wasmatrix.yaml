app: "${APP}"
components:
  web:
    module: server.js
    project: .
    http: "${APP}.test/"
    count: 2
    early-commits: "${EARLY}"
    env: {SEED: "${SEED}", STEPS: "${STEPS}", SERVES: "1"}
    capability: {sql: [sql:read, sql:write]}
