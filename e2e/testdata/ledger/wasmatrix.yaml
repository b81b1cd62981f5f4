# Version 0.4 deploys this app, so it must use no later feature.
app: ledger
components:
  web: {module: server.js, process: true, volume: /data, http: /, constraint: "${ON}"}
